#include "peer/stdio/notices.h"

#include "test.h"

TEST(each_cause_comes_with_its_setting)
{
	static const struct {
		enum join_verdict verdict;
		const char *key_file, *advertise, *cause, *remedy;
	} rows[] = {
		{ JOIN_NO_ANSWER, "", "", "no seed answers", "[seeds]" },
		{ JOIN_HUNG_UP, "", "", "closes the connection", "key_file" },
		{ JOIN_OTHER_KEY, "k", "", "another key, or none", "key_file" },
		{ JOIN_OTHER_NETWORK, "", "", "another network", "] network" },
		{ JOIN_UNREACHABLE, "k", "", "cannot reach", "[peer] listen" },
		{ JOIN_UNREACHABLE, "k", "a", "cannot reach", "] advertise" },
		{ JOIN_LOOPBACK, "k", "", "is loopback", "0.0.0.0:0 in a.ini" },
		{ JOIN_LOOPBACK, "", "", "is loopback", "insecure = yes" },
	};
	static struct config c;
	struct notices q;

	notices_open(&q);
	EACH_ROW (i, rows) {
		struct join_news n = { .verdict = rows[i].verdict };
		struct buf out = { 0 };

		snprintf(c.security.key_file, sizeof c.security.key_file, "%s",
			 rows[i].key_file);
		snprintf(c.peer.advertise, sizeof c.peer.advertise, "%s",
			 rows[i].advertise);
		notices_post_join(&q, &n, &c, "a.ini");
		notices_take(&q, &out);
		assert_contains(buf_text(&out), rows[i].cause);
		assert_contains(buf_text(&out), rows[i].remedy);
		buf_free(&out);
	}
	notices_close(&q);
}

/* Reports a neighbor's join or death, and returns whether the prompt says that
 * it is back. */
static bool says_back(struct notices *q, enum hook what, unsigned port)
{
	struct news n = { what, .how = "silent", .dead = what == HOOK_LEAVE };
	struct buf out = { 0 };
	bool back;

	assert_true(addr_parse("192.0.2.1:1", 11, &n.who.addr));
	n.who.addr.port = (uint16_t)port;
	notices_post(q, &n);
	notices_take(q, &out);
	back = strstr(buf_text(&out), "is a neighbor again") != NULL;
	buf_free(&out);
	return back;
}

TEST(only_a_link_to_one_of_the_latest_dead_is_announced_and_only_once)
{
	struct notices q;

	notices_open(&q);
	for (unsigned port = 1; port <= NOTICES_DEAD_MAX + 1; port++) {
		assert_false(says_back(&q, HOOK_JOIN, port));
		assert_false(says_back(&q, HOOK_LEAVE, port));
		assert_false(says_back(&q, HOOK_DEATH, port));
	}
	for (unsigned port = 1; port <= NOTICES_DEAD_MAX + 1; port++) {
		assert_int_equal(says_back(&q, HOOK_JOIN, port), port > 1);
		assert_false(says_back(&q, HOOK_JOIN, port));
	}
	notices_close(&q);
}
