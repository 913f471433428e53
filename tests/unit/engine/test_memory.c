#include "engine/member/memory.h"

#include "test.h"

#include "engine/member/member.h"
#include "io/os/state.h"

#include <unistd.h>

TEST(what_was_written_is_read_and_any_change_to_it_is_seen)
{
	struct facts f = { .port = 4711,
			   .incarnation = 1766000000000,
			   .published = 42,
			   .relayed = true,
			   .known_count = KNOWN_MAX },
		     g;
	struct buf b = { 0 };

	for (unsigned i = 0; i < KNOWN_MAX; i++)
		f.known[i] = (struct known_peer){
			.addr = { .ip = { 10, 0, 0, (uint8_t)i },
				  .port = (uint16_t)(1000 + i),
				  .family = ADDR_V4 },
			.dialed = i % 3 == 0
		};
	facts_format(&b, &f);
	for (size_t i = 0; i < b.len; i++) {
		assert_false(facts_parse(b.data, i, &g));
		b.data[i] ^= 1;
		assert_false(facts_parse(b.data, b.len, &g));
		b.data[i] ^= 1;
	}
	assert_true(facts_parse(b.data, b.len, &g));
	assert_int_equal(g.port, f.port);
	assert_int_equal(g.incarnation, f.incarnation);
	assert_int_equal(g.published, f.published);
	assert_true(g.relayed);
	assert_int_equal(g.known_count, KNOWN_MAX);
	for (unsigned i = 0; i < KNOWN_MAX; i++) {
		assert_true(addr_equal(&g.known[i].addr, &f.known[i].addr));
		assert_int_equal(g.known[i].dialed, f.known[i].dialed);
	}
	buf_free(&b);
}

/* Vouched for by its check, but wrong. */
static bool reads(const char *lines)
{
	char hex[HASH_HEX + 1];
	struct buf b = { 0 };
	struct hash hash;
	struct facts f;
	bool good;

	buf_fmt(&b, "seedpeer-memory 1\n%s", lines);
	hash = hash_of(b.data, b.len);
	hash_format(&hash, hex);
	buf_fmt(&b, "check %s\n", hex);
	good = facts_parse(b.data, b.len, &f);
	buf_free(&b);
	return good;
}

TEST(numbers_and_addresses_are_checked_all_the_same)
{
	assert_true(reads("port 65535\nincarnation 0\n"));
	assert_true(reads("mood good, of a later version\n"));
	assert_false(reads("port 65536\n"));
	assert_false(reads("port -1\n"));
	assert_false(reads("port \n"));
	assert_false(reads("port\n"));
	assert_false(reads("incarnation 9007199254740991\n"));
	assert_false(reads("dialed localhost:1\n"));
	assert_false(reads("no end"));
	assert_false(reads("lan [febf:1::]:1\n"));
	assert_false(reads("lan [febf:1::]:1 localhost:1\n"));
}

TEST(the_latest_routes_are_kept_in_a_file_that_every_release_can_read)
{
	static struct relays r;
	struct facts f = { .known_count = KNOWN_MAX }, g;
	struct addr longest = { .family = ADDR_V6, .port = 50000 };
	struct buf b = { 0 };

	memset(longest.ip, 0x22, sizeof longest.ip);
	mutex_init(&r.mu);
	for (unsigned i = 0; i < KNOWN_MAX; i++) {
		struct lan_route route = { longest, longest };

		f.known[i].addr = longest;
		route.member.port += (uint16_t)(i / 2); /* each one moves once */
		route.local.port += (uint16_t)i;
		relays_note_lan(&r, route);
	}
	f.lan = relays_lan(&r);
	facts_format(&b, &f);
	assert_true(b.len < 8192);
	assert_true(facts_parse(b.data, b.len, &g));
	assert_int_equal(g.lan.n, LAN_ROUTES_MAX);
	for (unsigned i = 0; i < LAN_ROUTES_MAX; i++) {
		assert_int_equal(g.lan.v[i].member.port, 50031 - i);
		assert_int_equal(g.lan.v[i].local.port, 50063 - 2 * i);
	}
	buf_free(&b);
	mutex_destroy(&r.mu);
}

TEST(only_changes_that_rotation_causes_wait_to_be_written)
{
	struct facts saved = { .known_count = 3 }, now;

	for (unsigned i = 0; i < KNOWN_MAX; i++)
		saved.known[i].addr = (struct addr){ { 10, 0, 0, (uint8_t)i },
						     1,
						     .family = ADDR_V4 };
	now = saved;
	now.known[0] = saved.known[2];
	now.known[2] = saved.known[0];
	assert_int_equal(facts_patience_ms(&saved, &now), 3600000);
	now.published = 1;
	assert_int_equal(facts_patience_ms(&saved, &now), 0);
	now = saved;
	now.known_count--;
	assert_int_equal(facts_patience_ms(&saved, &now), 0);
	now = saved;
	now.known[0].addr.port++;
	assert_int_equal(facts_patience_ms(&saved, &now), 0);
	saved.known_count = now.known_count = KNOWN_MAX;
	assert_int_equal(facts_patience_ms(&saved, &now), 600000);
	now.relayed = true;
	assert_int_equal(facts_patience_ms(&saved, &now), 0);
}

TEST(a_machine_that_has_moved_is_not_in_its_former_lan)
{
	struct addr a = { .family = ADDR_V4, .ip = { 192, 168, 1, 2 } };
	struct addr none = addr_loopback(&a);
	struct facts f = { .lan.v[0].local = a };

	assert_false(facts_fit_lan(&f, &none));
	f.lan.n = 1;
	assert_true(facts_fit_lan(&f, &none));
	a.ip[2]++;
	assert_true(facts_fit_lan(&f, &a));
	a.ip[1]++;
	assert_false(facts_fit_lan(&f, &a));
}

TEST(a_start_resumes_the_relayed_address_unless_the_machine_has_moved)
{
	struct addr home = { { 192, 168, 1, 2 }, 1, .family = ADDR_V4 };
	struct addr away = { { 10, 0, 1, 2 }, 1, .family = ADDR_V4 };
	char folder[] = "/tmp/seedpeer-XXXXXX";
	static struct member me;
	struct buf why = { 0 };

	assert_int_equal(state_open(&me.state, mkdtemp(folder), &why), ERR_OK);
	me.memory.last = (struct facts){ .relayed = true, .lan.n = 1 };
	me.memory.last.lan.v[0].local = home;
	for (int moved = 0; moved <= 1; moved++) {
		struct node_options o = {
			.self.addr = moved ? away : home,
			.relayed = addr_relayed((uint8_t[16]){ 1 }, 1)
		};

		memory_begin(&me, &o);
		assert_int_equal(addr_is_relayed(&o.self.addr), !moved);
	}
	unlink(state_path(me.state, "memory"));
	unlink(state_path(me.state, "lock"));
	state_close(me.state);
	assert_int_equal(rmdir(folder), 0);
	buf_free(&why);
}

static int64_t now_ms = 86400000;
static uint16_t first_port; /* of the two known peers, 1 or 2 */

/* tests/rules.mk wraps the real functions with these. */
int64_t __wrap_clock_ms(void);
size_t __wrap_hub_known(struct hub *h, struct known_peer out[KNOWN_MAX]);
uint64_t __wrap_hub_next_seq(struct hub *h, struct identity *self);
struct identity __wrap_hub_self(struct hub *h);

int64_t __wrap_clock_ms(void)
{
	return now_ms;
}

size_t __wrap_hub_known(struct hub *h, struct known_peer out[KNOWN_MAX])
{
	(void)h;
	out[0].addr = out[1].addr =
		(struct addr){ { 10, 0, 0, 1 }, first_port, .family = ADDR_V4 };
	out[1].addr.port = (uint16_t)(3 - first_port);
	return 2;
}

uint64_t __wrap_hub_next_seq(struct hub *h, struct identity *self)
{
	*self = __wrap_hub_self(h);
	return 1;
}

struct identity __wrap_hub_self(struct hub *h)
{
	(void)h;
	return (struct identity){ .incarnation = 1 };
}

/* Returns the port of the first known peer in the file, after that time. */
static uint16_t saved_port_after(struct member *me, int64_t ms)
{
	now_ms += ms;
	memory_go_on(me);
	memory_open(me);
	return me->memory.last.known[0].addr.port;
}

TEST(reordered_peers_are_written_after_an_hour_and_at_the_end)
{
	char folder[] = "/tmp/seedpeer-XXXXXX";
	static struct member me = { .bound.port = 1 };
	struct buf why = { 0 };

	assert_int_equal(state_open(&me.state, mkdtemp(folder), &why), ERR_OK);
	first_port = 1;
	assert_int_equal(saved_port_after(&me, 0), 1);
	first_port = 2;
	assert_int_equal(saved_port_after(&me, 3590000), 1);
	assert_int_equal(saved_port_after(&me, 10000), 2);
	first_port = 1;
	assert_int_equal(saved_port_after(&me, 10000), 2);
	memory_end(&me);
	assert_int_equal(saved_port_after(&me, 0), 1);
	unlink(state_path(me.state, "memory"));
	unlink(state_path(me.state, "lock"));
	state_close(me.state);
	assert_int_equal(rmdir(folder), 0);
	buf_free(&why);
}
