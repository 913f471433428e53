/* When the dials of a request and the probes of a census end (R31). The times
 * are made up: no clock is read. */
#include "engine/query/request.h"
#include "engine/roster/census.h"

#include "test.h"

#define DEADLINE 100000
#define LATE (DEADLINE + TALK_FAR_MS)
#define NEVER 0

TEST(a_dial_ends_when_its_result_can_no_longer_be_used)
{
	static const struct {
		const char *name;
		struct request request;
		int64_t limit_ms;
	} rows[] = {
		{ "a query", { .kind = REQUEST_QUERY }, DEADLINE },
		{ "the second dial of --machine",
		  { .kind = REQUEST_QUERY, .dialed = true },
		  DEADLINE },
		{ "the first one, whose deadline a census may extend",
		  { .kind = REQUEST_QUERY, .keeps_call = true },
		  NEVER },
		{ "a program's call",
		  { .kind = REQUEST_QUERY, .for_program = true },
		  NEVER },
		{ "a program's call to all machines",
		  { .kind = REQUEST_QUERY, .for_program = true, .all = true },
		  NEVER },
		{ "posts", { .kind = REQUEST_POSTS }, NEVER },
		{ "a receipt", { .kind = REQUEST_MESSAGES }, LATE },
		{ "applied with keys",
		  { .kind = REQUEST_APPLIED, .stamps = { .n = 1 } },
		  LATE },
		{ "applied without keys", { .kind = REQUEST_APPLIED }, NEVER },
		{ "the list before a write", { .kind = REQUEST_LIST }, LATE },
		{ "the plan of --batch", { .kind = REQUEST_PLAN }, LATE },
	};

	EACH_NAMED_ROW (i, rows) {
		struct request q = rows[i].request;

		q.deadline_ms = DEADLINE;
		assert_int_equal(request_dial_limit_ms(&q), rows[i].limit_ms);
	}
}

TEST(members_wait_a_second_for_a_probe_or_a_quarter_of_their_time)
{
	const struct request query = { .kind = REQUEST_QUERY };
	const struct request list_before_write = { .kind = REQUEST_LIST };

	assert_int_equal(request_probe_overtime_ms(&query, 70000), 1000);
	assert_int_equal(request_probe_overtime_ms(&query, 2000), 500);
	assert_int_equal(request_probe_overtime_ms(&list_before_write, 60000),
			 1000);
	/* 0 would mean no limit. */
	assert_int_equal(request_probe_overtime_ms(&query, 0), 1);
	assert_int_equal(request_probe_overtime_ms(&query, -5000), 1);
}

TEST(the_plan_of_batches_waits_for_a_probe_at_least_15_seconds)
{
	const struct request plan = { .kind = REQUEST_PLAN };

	assert_int_equal(request_probe_overtime_ms(&plan, 2000), 15000);
	assert_int_equal(request_probe_overtime_ms(&plan, 70000), 70000);
}

/* The probe's nominal timeout ends at 300, and the asker's distance adds 40. */
TEST(a_probe_ends_after_its_overtime)
{
	static const int64_t wait_ms = 5000;
	static const struct snapshot_options round = { .overtime_ms = 1000,
						       .before_round = true,
						       .wait_ms = &wait_ms },
					     plan = { .overtime_ms = 15000 },
					     command = { .wait_ms = &wait_ms },
					     daemon = { 0 };
	static const struct {
		const char *name;
		const struct snapshot_options *options;
		enum census_depth depth;
		bool unlisted;
		int64_t limit_ms;
	} rows[] = {
		{ "a round takes over", &round, CENSUS_SEARCH, true, 1300 },
		{ "an uncertain list", &round, CENSUS_SEARCH, false, 1340 },
		{ "the plan of --batch", &plan, CENSUS_SEARCH, true, 15340 },
		{ "members --all", &command, CENSUS_VERIFY, true, 5340 },
		{ "that in the daemon", &daemon, CENSUS_VERIFY, true, 14340 },
		{ "forget", &daemon, CENSUS_SINGLE, true, NEVER },
		{ "the count of absent machines", &daemon, CENSUS_SEARCH, true,
		  NEVER },
	};

	EACH_NAMED_ROW (i, rows)
		assert_int_equal(
			census_probe_limit_ms(rows[i].options, rows[i].depth,
					      rows[i].unlisted, 300, 40),
			rows[i].limit_ms);
}

TEST(a_probe_that_is_cut_short_is_no_verdict)
{
	const struct member_record absent = { .state = MEMBER_ABSENT };
	const struct member_record open = { .state = MEMBER_ABSENT,
					    .unverified = true };
	const struct request query = { .kind = REQUEST_QUERY };
	const struct request check = { .kind = REQUEST_APPLIED };
	const struct request plan = { .kind = REQUEST_PLAN };
	const struct request waiting = { .kind = REQUEST_WRITES,
					 .repeat_until_ms = DEADLINE };

	assert_true(request_seeks(&query, &open));
	assert_true(request_seeks(&check, &open));
	assert_false(request_seeks(&plan, &open));
	assert_false(request_seeks(&query, &absent));
	assert_false(request_seeks(&check, &absent));
	assert_true(request_seeks(&waiting, &absent));
}

TEST(a_probe_that_is_cut_short_does_not_blame_the_port)
{
	struct member_record m = { .state = MEMBER_LISTED, .about = "shop" };
	const struct snapshot list = { .members = &m, .count = 1 };

	assert_true(addr_parse("192.0.2.1:4000", 14, &m.id.addr));
	for (int cut = 0; cut < 2; cut++) {
		struct buf lines = { 0 }, notice = { 0 };

		m.unverified = cut;
		census_print(list, true, false, &lines, &notice);
		assert_non_null(strstr(buf_said(&notice),
				       cut ? "may be full" : "open its port"));
		buf_free(&lines);
		buf_free(&notice);
	}
}

TEST(a_round_that_is_held_up_goes_on_asking_for_receipts)
{
	const struct request receipts = { .kind = REQUEST_MESSAGES,
					  .deadline_ms = DEADLINE };
	const struct request states = { .kind = REQUEST_APPLIED,
					.deadline_ms = DEADLINE };

	assert_int_equal(request_retry_end_ms(&receipts, 2000, true), DEADLINE);
	assert_int_equal(request_retry_end_ms(&receipts, 2000, false), 2000);
	assert_int_equal(request_retry_end_ms(&receipts, 0, true), 0);
	assert_int_equal(request_retry_end_ms(&states, 2000, true), 2000);
}
