#include "io/net/listener.h"

#include "sockets.h"

#include <errno.h>

static struct addr here(int family, uint16_t port)
{
	struct addr a = local_addr(family);

	a.port = port;
	return a;
}

static int dial(const struct addr *to)
{
	int fd = -1;

	assert_ok(sock_open(to, &fd));
	assert_ok(sock_connect(fd, to, SOON));
	return fd;
}

/* Many clients at one address do not starve the other. */
TEST(callers_of_all_addresses_are_served_in_turn_at_one_port)
{
	struct addr at[] = { here(ADDR_V4, 0), here(ADDR_V6, 0) }, bound, who;
	struct listener l;
	int callers[5], fd = -1, six_came = 0;

	assert_ok(listener_open(&l, at, 2, &bound));
	assert_true(addr_same_host(&bound, &at[0]));
	at[0].port = at[1].port = bound.port;
	for (size_t i = 0; i < COUNT_OF(callers); i++)
		callers[i] = dial(&at[i == 4]);
	for (int i = 1; i <= 5; i++) {
		assert_ok(listener_accept(&l, &fd, &who));
		if (who.family == ADDR_V6)
			six_came = i;
		sock_close(fd);
	}
	assert_in_range(six_came, 1, 2);
	for (size_t i = 0; i < COUNT_OF(callers); i++)
		sock_close(callers[i]);
	listener_close(&l);
}

/* 192.0.2.1 and [2001:db8::1] are reserved, so no machine has them. */
TEST(the_first_address_has_to_be_ours_and_others_are_left_out)
{
	struct addr away = { { 192, 0, 2, 1 }, .family = ADDR_V4 }, bound;
	struct addr far = { { 0x20, 1, 13, 0xb8, [15] = 1 },
			    .family = ADDR_V6 };
	struct addr at[] = { here(ADDR_V4, 0), far, away, here(ADDR_V6, 0) };
	struct listener l;

	assert_ok(listener_open(&l, at, 4, &bound));
	assert_int_equal(l.n, 2);
	listener_close(&l);
	assert_int_equal(listener_open(&l, &at[1], 3, &bound), ERR_SYSTEM);
	assert_int_equal(errno, EADDRNOTAVAIL);
	assert_int_equal(l.n, 0);
}

TEST(a_port_that_is_taken_at_one_address_is_no_port_for_all)
{
	struct addr at[] = { here(ADDR_V4, 0), here(ADDR_V6, 0) }, bound, taken;
	struct listener l;
	int other;

	/* Another program may use the same number with IPv4. */
	for (int tries = 0;; tries++) {
		assert_compare(tries, <, 100);
		other = listen_local(ADDR_V6, &taken);
		at[0].port = at[1].port = taken.port;
		if (listener_open(&l, at, 1, &bound) == ERR_OK)
			break;
		sock_close(other);
	}
	listener_close(&l);
	assert_int_equal(listener_open(&l, at, 2, &bound), ERR_SYSTEM);
	assert_int_equal(errno, EADDRINUSE);
	assert_ok(listener_open(&l, at, 1, &bound)); /* the port was released */
	listener_close(&l);
	sock_close(other);
}
