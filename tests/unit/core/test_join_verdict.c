#include "core/join_verdict.h"

#include "test.h"

#include <string.h>

static struct addr parsed(const char *text)
{
	struct addr a;

	assert_true(addr_parse(text, strlen(text), &a));
	return a;
}

TEST(each_answer_has_its_verdict)
{
	static const char here[] = "127.0.0.1:1", lan[] = "192.0.2.7:1";
	static const struct {
		const char *own, *seen;
		enum err e;
		bool reachable, will_relay;
		enum join_verdict verdict;
	} rows[] = {
		{ here, here, ERR_REFUSED, false, false, JOIN_NO_ANSWER },
		{ here, here, ERR_STOPPED, false, false, JOIN_PENDING },
		{ here, here, ERR_RESET, false, false, JOIN_HUNG_UP },
		{ here, here, ERR_KEY, false, false, JOIN_OTHER_KEY },
		{ here, here, ERR_NETWORK, true, false, JOIN_OTHER_NETWORK },
		{ here, here, ERR_OK, true, false, JOIN_LISTED },
		{ here, lan, ERR_OK, false, true, JOIN_LOOPBACK },
		{ here, lan, ERR_OK, true, false, JOIN_LOOPBACK },
		{ lan, lan, ERR_OK, true, true, JOIN_LISTED },
		{ lan, lan, ERR_OK, false, false, JOIN_UNREACHABLE },
		{ lan, lan, ERR_OK, false, true, JOIN_PENDING },
		{ "[febf:1::]:1", lan, ERR_OK, false, false, JOIN_PENDING },
	};

	EACH_ROW (i, rows) {
		struct addr own = parsed(rows[i].own);
		struct msg_peer_list list = { .you = parsed(rows[i].seen),
					      .reachable = rows[i].reachable };

		assert_int_equal(
			join_judge(rows[i].e, &list, &own, rows[i].will_relay),
			rows[i].verdict);
	}
}

TEST(a_failure_stands_only_if_no_other_seed_may_list_the_peer)
{
	static const struct {
		enum join_verdict v[3];
		size_t seed;
	} rows[] = {
		{ { JOIN_PENDING, JOIN_PENDING, JOIN_PENDING }, 3 },
		{ { JOIN_NO_ANSWER, JOIN_OTHER_KEY, JOIN_PENDING }, 3 },
		{ { JOIN_NO_ANSWER, JOIN_NO_ANSWER, JOIN_NO_ANSWER }, 0 },
		{ { JOIN_NO_ANSWER, JOIN_OTHER_KEY, JOIN_NO_ANSWER }, 1 },
		{ { JOIN_PENDING, JOIN_UNREACHABLE, JOIN_NO_ANSWER }, 3 },
		{ { JOIN_PENDING, JOIN_UNREACHABLE, JOIN_UNREACHABLE }, 1 },
		{ { JOIN_PENDING, JOIN_UNREACHABLE, JOIN_LISTED }, 2 },
		{ { JOIN_LISTED, JOIN_PENDING, JOIN_LOOPBACK }, 2 },
	};

	EACH_ROW (i, rows)
		assert_int_equal(join_decisive_seed(rows[i].v, 3),
				 rows[i].seed);
}

TEST(a_verdict_is_told_once_and_only_if_it_matters)
{
	static const struct {
		enum join_verdict v;
		unsigned told;
		bool alone, news;
	} rows[] = {
		{ JOIN_NO_ANSWER, 0, true, true },
		{ JOIN_NO_ANSWER, 0, false, false },
		{ JOIN_NO_ANSWER, 1U << JOIN_NO_ANSWER, true, false },
		{ JOIN_OTHER_KEY, 1U << JOIN_NO_ANSWER, true, true },
		{ JOIN_LISTED, 0, true, false },
		{ JOIN_LISTED, 1U << JOIN_NO_ANSWER, false, true },
		{ JOIN_LOOPBACK, 0, false, true },
	};

	EACH_ROW (i, rows)
		assert_int_equal(
			join_is_news(rows[i].v, rows[i].told, rows[i].alone),
			rows[i].news);
}
