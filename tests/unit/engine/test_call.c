/* A call to a machine on a full line: whose answer counts, and how long the
 * asker waits for it (R31). */
#include "engine/query/call.h"

#include "sockets.h"

/* Returns how long after the deadline the wait for the answer would end. The
 * member has hung up, so no time passes. */
static int64_t overtime_ms(bool for_program, int64_t left_ms, int64_t rtt_ms)
{
	static const struct snapshot_options options;
	struct query_connection k = { .offer.queries = true,
				      .rtt_ms = rtt_ms,
				      .heard_ms = clock_ms(),
				      .usable = true };
	const struct request q = { .name = "ping",
				   .for_program = for_program,
				   .deadline_ms = k.heard_ms + left_ms };
	const struct caller c = { .request = &q, .options = &options };
	struct member_result r = { 0 };
	int64_t until_ms;
	int fd[2];

	tcp_pair(ADDR_V4, fd);
	talk_accept(&k.talk, NULL, fd[0], NULL, FRAME_BODY_MAX);
	k.talk.far_ms = TALK_FAR_MS;
	sock_shutdown(fd[1]);
	call_query_on_connection(&c, &k, &r);
	assert_int_equal(r.outcome, OUTCOME_DISCONNECTED);
	until_ms = k.talk.timer.until_ms;
	talk_close(&k.talk);
	close_pair(fd);
	result_free(&r);
	return until_ms - q.deadline_ms;
}

TEST(a_command_waits_little_for_a_query_that_will_probably_expire)
{
	assert_int_equal(overtime_ms(false, 1000, 4000), 1500);
}

TEST(a_distant_member_keeps_its_time_for_any_other_query)
{
	assert_compare(overtime_ms(false, 3000, 4000), >, TALK_FAR_MS);
	assert_compare(overtime_ms(true, 1000, 4000), >, TALK_FAR_MS);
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
