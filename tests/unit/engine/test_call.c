/* The limits on the dials of a round, and who may answer them. */
#include "engine/query/call.h"

#include "io/os/clock.h"
#include "test.h"

#include <arpa/inet.h>
#include <unistd.h>

/* Dials a listening socket while that many turns are free. */
static enum err dial(enum member_state state, unsigned turns,
		     unsigned absent_turns, int64_t wait_ms)
{
	struct request q = { .deadline_ms = clock_ms() + wait_ms };
	struct caller c = { .request = &q, .dial_ms = wait_ms };
	struct sockaddr_in name = { .sin_family = AF_INET,
				    .sin_addr = { htonl(INADDR_LOOPBACK) } };
	struct member_record m = { .state = state };
	int fd = socket(AF_INET, SOCK_STREAM, 0), left;
	socklen_t size = sizeof name;
	struct talk t;
	enum err e;

	assert_int_equal(bind(fd, (void *)&name, size), 0);
	assert_int_equal(listen(fd, 1), 0);
	assert_int_equal(getsockname(fd, (void *)&name, &size), 0);
	assert_true(addr_parse("127.0.0.1:1", 11, &m.id.addr));
	m.id.addr.port = ntohs(name.sin_port);
	sem_init(&c.dials, 0, turns);
	sem_init(&c.absent_dials, 0, absent_turns);
	e = call_dial(&c, NULL, false, false, &m, &t);
	if (e == ERR_OK)
		talk_close(&t);
	close(fd);
	sem_getvalue(&c.dials, &left);
	assert_int_equal(left, turns);
	sem_getvalue(&c.absent_dials, &left);
	assert_int_equal(left, absent_turns);
	sem_destroy(&c.dials);
	sem_destroy(&c.absent_dials);
	return e;
}

TEST(absent_machines_take_only_their_own_turns)
{
	assert_int_equal(dial(MEMBER_ABSENT, 0, 1, 10000), ERR_OK);
	assert_int_equal(dial(MEMBER_ABSENT, 1, 0, 20), ERR_TIMEOUT);
}

TEST(a_member_is_dialed_even_if_all_turns_stay_taken)
{
	assert_int_equal(dial(MEMBER_LISTED, 1, 0, 10000), ERR_OK);
	assert_int_equal(dial(MEMBER_LISTED, 0, 0, 1000), ERR_OK);
}

TEST(a_pipeline_does_not_stand_in_for_an_absent_machine)
{
	struct member_record m = { .state = MEMBER_ABSENT, .about = "shop" };
	struct msg_view v = { .about = "shop", .no_daemon = true };

	assert_false(call_accept_member(&m, &v));
	v.no_daemon = false;
	assert_true(call_accept_member(&m, &v));
	assert_int_equal(m.state, MEMBER_LISTED);
}
