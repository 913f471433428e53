#include "core/query/query_wait.h"

#include "test.h"

static void answer(struct answer_pace *p, int count, int64_t each_ms)
{
	for (int i = 0; i < count; i++)
		answer_pace_add_sample(p, p->since_ms + each_ms, each_ms);
}

TEST(a_query_waits_only_if_its_turn_comes_in_time)
{
	static const struct {
		struct {
			int count, each_ms;
		} history[2];
		int silent_ms, answers, left_ms;
		bool waits;
	} rows[] = {
		{ { { 20, 50 } }, 0, 300, 30000, true },
		{ { { 20, 50 } }, 0, 450, 30000, true },
		{ { { 20, 50 } }, 0, 451, 30000, false },
		{ { { 20, 50 } }, 0, 65, 2000, false },
		{ { { 20, 0 } }, 0, 1000, 100, true },
		{ { { 20, 0 } }, 0, 65, 0, false },
		{ { { 20, 0 } }, 0, 65, -5, false },
		/* it sticks */
		{ { { 20, 50 } }, 999, 65, 30000, true },
		{ { { 20, 50 } }, 1000, 65, 86400000, false },
		/* it has not answered yet */
		{ { { 0, 0 } }, 100, 1000, 30000, true },
		{ { { 0, 0 } }, 1000, 65, 30000, false },
		{ { { 0, 0 } }, 300, 65, 400, false },
		/* it is slow, or has just become so */
		{ { { 20, 900 } }, 0, 65, 100000, true },
		{ { { 20, 1000 } }, 0, 65, 86400000, false },
		{ { { 1000, 1 }, { 1, 3000 } }, 0, 65, 30000, false },
		{ { { 1000, 1 }, { 64, 600 } }, 0, 65, 30000, false },
		/* 16 workers answer together */
		{ { { 1, 800 }, { 15, 0 } }, 700, 300, 30000, true },
		/* it has recovered */
		{ { { 1, 86400000 }, { 200, 10 } }, 0, 300, 30000, true },
	};

	EACH_ROW (i, rows) {
		struct answer_pace p = { 0 };
		int64_t now_ms;

		for (size_t k = 0; k < COUNT_OF(rows[i].history); k++)
			answer(&p, rows[i].history[k].count,
			       rows[i].history[k].each_ms);
		now_ms = p.since_ms + rows[i].silent_ms;
		assert_int_equal(query_may_wait(&p, (unsigned)rows[i].answers,
						now_ms,
						now_ms + rows[i].left_ms),
				 rows[i].waits);
	}
}

TEST(a_slow_program_that_answers_in_batches_gets_no_queue)
{
	struct answer_pace p = { 0 };

	for (int i = 0; i < 64; i++)
		answer_pace_add_sample(&p, 1500, 1500);
	answer_pace_resume(&p, 2000);
	assert_false(query_may_wait(&p, 65, 2000, 32000));
	/* These take long only because they queue in the program. */
	for (int64_t took_ms = 100; took_ms <= 6400; took_ms += 100) {
		answer_pace_add_sample(&p, 2000 + took_ms, took_ms);
		assert_true(query_may_wait(&p, 65, p.since_ms, 32000));
	}
	answer_pace_resume(&p, 9000);
	assert_true(query_may_wait(&p, 65, 9000, 39000));
}

TEST(idle_time_is_no_silence_and_old_answers_are_forgotten)
{
	struct answer_pace p = { 0 };

	answer(&p, 10, 500);
	answer_pace_resume(&p, 20000);
	assert_true(query_may_wait(&p, 65, 20000, 80000));
	assert_false(query_may_wait(&p, 65, 20000, 50000));
	answer_pace_resume(&p, 90000);
	assert_true(query_may_wait(&p, 65, 90000, 120000));
}

TEST(a_quick_answer_before_a_slow_period_is_forgotten)
{
	struct answer_pace p = { 0 };

	answer(&p, 1, 10);
	answer_pace_resume(&p, 100);
	for (int i = 0; i < 64; i++)
		answer_pace_add_sample(&p, 1600, 1500);
	answer_pace_resume(&p, 2000);
	assert_false(query_may_wait(&p, 65, 2000, 32000));
}
