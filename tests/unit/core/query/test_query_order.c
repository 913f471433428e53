#include "core/query/query_order.h"

#include "test.h"

#include <strings.h>
#include <utlist.h>

#define NOW 100000

static struct query_turn *take(struct query_turn **list, int64_t now_ms)
{
	struct query_turn *t = query_order_next(*list, now_ms);

	assert_non_null(t);
	LL_DELETE(*list, t);
	return t;
}

TEST(each_queue_has_its_order)
{
	static const struct {
		int work_ms;
		struct {
			int waited_ms, within_ms;
		} queries[4];
		const char *order; /* a capital has no_cancel */
	} rows[] = {
		/* no backlog */
		{ 100, { { 9, 30000 }, { 5, 30000 }, { 0, 2000 } }, "abc" },
		{ 0, { { 9, 30000 }, { 0, 100 } }, "ab" },
		{ 9000, { { 9, 2000 }, { 0, 2000 } }, "ab" },
		/* a short one passes it */
		{ 400, { { 9, 30000 }, { 5, 30000 }, { 0, 2000 } }, "cab" },
		{ 0, { { 2000, 30000 }, { 1100, 2000 } }, "ba" },
		{ 500, { { 9, 30000 }, { 5, 2000 }, { 0, 1900 } }, "bca" },
		{ 900, { { 9, 30000 }, { 0, 2000 } }, "bA" },
		/* but cannot starve it */
		{ 400, { { 16000, 30000 }, { 5, 2000 }, { 0, 2000 } }, "bac" },
		/* equal timeouts, and a slow connection */
		{ 100, { { 500, 950 }, { 0, 350 } }, "ab" },
		{ 100, { { 16000, 30000 }, { 15000, 18000 } }, "ab" },
		/* too late */
		{ 200,
		  { { 1900, 2000 }, { 1850, 2000 }, { 1500, 2000 } },
		  "cab" },
		{ 200, { { 2100, 2000 }, { 0, 2000 } }, "ba" },
		/* probably too late, but the attempt harms nobody */
		{ 200, { { 1850, 2000 }, { 1000, 2000 } }, "ab" },
		{ 200, { { 1700, 2000 }, { 0, 2000 } }, "ab" },
		{ 200, { { 5000, 2000 }, { 0, 2000 } }, "Ab" },
		/* an older daemon tells no time */
		{ 200, { { 90000, 0 }, { 5000, 0 }, { 0, 0 } }, "abc" },
	};

	EACH_ROW (i, rows) {
		struct query_turn turns[4], *list = NULL;
		struct work_time work = { 0 };
		char order[5] = "";

		for (int k = 0; k < WORK_SAMPLES; k++)
			work_time_add_sample(&work, rows[i].work_ms);
		for (size_t k = 0; rows[i].order[k] != '\0'; k++) {
			turns[k] = (struct query_turn){
				.work = &work,
				.arrived_ms =
					NOW - rows[i].queries[k].waited_ms,
				.within_ms = rows[i].queries[k].within_ms,
				.no_cancel = strchr(rows[i].order,
						    'A' + (int)k) != NULL
			};
			LL_APPEND(list, &turns[k]);
		}
		for (size_t k = 0; list != NULL; k++)
			order[k] = (char)('a' + (take(&list, NOW) - turns));
		if (strcasecmp(order, rows[i].order) != 0)
			fail_msg("expected the order %s, found %s",
				 rows[i].order, order);
	}
	assert_null(query_order_next(NULL, NOW));
}

TEST(a_few_slow_answers_make_no_query_hopeless)
{
	static const struct {
		int took_ms[WORK_SAMPLES];
		bool keeps_order;
	} rows[] = {
		{ { 2000 }, true },
		{ { 2000, 2000, 2000 }, true },
		{ { 100, 100, 100, 2000 }, true },
		{ { 100, 100, 100, 100, 100, 9000, 9000, 9000 }, true },
		{ { 1, 500, 500, 500, 500, 500, 500, 500 }, true },
		{ { 2000, 2000, 2000, 2000 }, false },
		{ { 100, 100, 100, 2000, 2000, 2000, 2000, 2000 }, false },
	};

	EACH_ROW (i, rows) {
		struct work_time work = { 0 };
		struct query_turn fresh = { .work = &work,
					    .arrived_ms = NOW,
					    .within_ms = 4000 };
		struct query_turn old = { .next = &fresh,
					  .work = &work,
					  .arrived_ms = NOW - 3000,
					  .within_ms = 4000 };

		for (int k = 0; k < WORK_SAMPLES && rows[i].took_ms[k] > 0; k++)
			work_time_add_sample(&work, rows[i].took_ms[k]);
		assert_int_equal(query_order_next(&old, NOW) == &old,
				 rows[i].keeps_order);
	}
}

/* Returns the percentage of a program's answers that come in time, if queries
 * with 2 s arrive every 50 ms, and each takes 200 ms plus or minus spread_ms.
 */
static int in_time(unsigned spread_ms)
{
	static struct query_turn turns[2000];
	struct query_turn *list = NULL;
	struct work_time work = { 0 };
	int64_t now_ms = 0;
	int worked = 0, useful = 0;

	for (size_t n = 0; n < COUNT_OF(turns); n++) {
		int64_t took_ms = 200 - (int64_t)spread_ms +
				  (int64_t)(n * n * 7919 % (2 * spread_ms + 1));
		const struct query_turn *t;

		turns[n] = (struct query_turn){ .work = &work,
						.arrived_ms = 50 * (int64_t)n,
						.within_ms = 2000 };
		LL_APPEND(list, &turns[n]);
		if (turns[n].arrived_ms < now_ms)
			continue;
		now_ms = turns[n].arrived_ms;
		t = take(&list, now_ms);
		now_ms += took_ms;
		work_time_add_sample(&work, took_ms);
		worked++;
		useful += now_ms <= t->arrived_ms + t->within_ms;
	}
	return 100 * useful / worked;
}

TEST(at_four_times_the_capacity_the_work_is_useful)
{
	assert_in_range(in_time(0), 99, 100);
	assert_in_range(in_time(180), 95, 100);
}
