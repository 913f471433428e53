/* When a command that waits for members asks, checks, sleeps and ends (R31). */
#include "engine/query/wait_step.h"

#include "test.h"

#include <sys/param.h>

#define A "\t1\t127.0.0.1:1\ta\tline\n"
#define DONE "complete\napplied\t1" A
#define CONFIRMED "complete\nok\t1" A
#define FAILED "complete\nfailed\t1" A
#define PENDING "complete\nrunning\t0" A
#define LOST "complete\nunreachable\t0" A
#define PARTIAL "partial\napplied\t1" A
#define NOBODY "complete\n"

#define T0 100000 /* the start of each wait */

enum kind { RECEIPT, APPLIED, FILE_STORED };

static struct request request_of(enum kind kind, struct buf *stamps)
{
	struct record r = { .key = text_of(kind == FILE_STORED ? "file~a"
							       : "a"),
			    .version = 1 };

	record_add_stamp(stamps, &r);
	return (struct request){ .kind = kind == APPLIED
						 ? REQUEST_APPLIED
						 : request_kind_to_confirm(
							   bytes_of(stamps)),
				 .stamps = bytes_of(stamps),
				 .selection = { "", "" } };
}

static struct result_table parse_result_table(const char *text)
{
	struct result_table s = { 0 };
	struct buf copy = { 0 };

	buf_str(&copy, text);
	assert_true(results_parse_table(&s, &copy));
	buf_free(&copy);
	return s;
}

/* Describes a step: its action, its end, and "all" and "census" if they apply.
 */
static void describe(struct wait_step step, struct buf *out)
{
	static const char *const names[] = { "ask", "check", "sleep",
					     "finish" };

	buf_str(out, names[step.action]);
	if (step.until_ms != 0)
		buf_fmt(out, " %d", (int)(step.until_ms - T0));
	buf_str(out, step.everyone ? " all" : "");
	buf_str(out, step.relists ? " census" : "");
}

#define ROUND(n, from, to) \
	.rounds = (n), .asked_ms = T0 + (from), .answered_ms = T0 + (to)
#define LIST(at, ms) \
	.sought_ms = T0 + (at), .listed_ms = T0 + (at) + (ms), .list_ms = (ms)
#define NEAR LIST(0, 10)
#define FAR LIST(0, 7000)

/* Each wait lasts 60 s. */
static const struct row {
	enum kind kind;
	int now_ms;
	const char *members;
	struct wait_state state;
	const char *step;
} table[] = {
	/* The first round, without and with a list from before the write: */
	{ RECEIPT, 0, NOBODY, { 0 }, "ask 2000 all census" },
	{ APPLIED, 0, PENDING, { LIST(-50, 10) }, "ask 2000 all" },
	{ APPLIED, 0, PENDING, { LIST(-5000, 10) }, "ask 2000 all census" },
	{ APPLIED, 0, PENDING, { LIST(-9000, 7000) }, "ask 2000 all" },
	{ APPLIED, 5, NOBODY, { ROUND(1, 0, 5), .failed = true }, "finish" },
	/* Receipts need no final check. */
	{ RECEIPT, 900, CONFIRMED, { ROUND(1, 0, 900), NEAR }, "finish" },
	{ RECEIPT, 60000, PENDING, { ROUND(9, 55000, 60000), NEAR }, "finish" },
	{ RECEIPT,
	  55000,
	  PENDING,
	  { ROUND(9, 46000, 54000), FAR },
	  "ask 60000" },
	/* States do, unless they are certain already. */
	{ APPLIED, 900, DONE, { ROUND(1, 0, 900), NEAR }, "check all census" },
	{ APPLIED,
	  900,
	  FAILED,
	  { ROUND(1, 0, 900), NEAR },
	  "check all census" },
	{ FILE_STORED,
	  900,
	  CONFIRMED,
	  { ROUND(1, 0, 900), NEAR },
	  "check all census" },
	{ APPLIED,
	  50,
	  DONE,
	  { ROUND(1, 0, 50), NEAR, .checked = true },
	  "finish" },
	{ APPLIED,
	  50,
	  FAILED,
	  { ROUND(1, 0, 50), NEAR, .checked = true },
	  "finish" },
	{ APPLIED,
	  50,
	  PARTIAL,
	  { ROUND(1, 0, 50), NEAR, .checked = true },
	  "sleep 175" },
	{ APPLIED,
	  950,
	  DONE,
	  { ROUND(2, 900, 950), NEAR, .checked = true, .failed = true },
	  "sleep 1200" },
	/* A success needs a current list, however late it is. */
	{ APPLIED,
	  55000,
	  DONE,
	  { ROUND(9, 50000, 55000), FAR },
	  "check all census" },
	{ APPLIED,
	  61000,
	  DONE,
	  { ROUND(9, 55000, 61000), FAR, .checked = true, .stale = true },
	  "check all census" },
	{ APPLIED,
	  61000,
	  FAILED,
	  { ROUND(9, 55000, 61000), FAR, .checked = true, .stale = true },
	  "finish" },
	{ APPLIED, 14000, DONE, { ROUND(1, 8000, 14000), FAR }, "check all" },
	{ APPLIED,
	  900,
	  DONE,
	  { ROUND(2, 850, 900), .listed_ms = T0, .sought_ms = T0 + 850 },
	  "check all census" },
	/* A short round is followed by no long pause. */
	{ RECEIPT,
	  57050,
	  PENDING,
	  { ROUND(9, 55000, 57000), NEAR, .until_ms = T0 + 57000 },
	  "ask 60000" },
	/* Rounds grow, and take no census while all members answer. */
	{ APPLIED, 2000, PENDING, { ROUND(1, 0, 2000), NEAR }, "sleep 2050" },
	{ APPLIED, 2050, PENDING, { ROUND(1, 0, 2000), NEAR }, "ask 4100" },
	{ APPLIED,
	  30000,
	  PENDING,
	  { ROUND(6, 21000, 29000), NEAR },
	  "ask 38000" },
	{ APPLIED,
	  9001,
	  PENDING,
	  { ROUND(9, 9000, 9001), NEAR, .failed = true },
	  "sleep 13050" },
	{ FILE_STORED,
	  30000,
	  PENDING,
	  { ROUND(6, 28000, 29000), NEAR, .watched = true },
	  "ask 31000" },
	/* A lost member is looked for at growing intervals, and until the end.
	 */
	{ RECEIPT, 2050, LOST, { ROUND(1, 0, 2000), NEAR }, "ask 4100" },
	{ RECEIPT,
	  4100,
	  LOST,
	  { ROUND(2, 2050, 4050), NEAR },
	  "ask 8200 census" },
	{ RECEIPT,
	  30000,
	  LOST,
	  { ROUND(6, 21000, 29000), LIST(21000, 10) },
	  "ask 38000" },
	{ RECEIPT,
	  30000,
	  LOST,
	  { ROUND(6, 21000, 29000), LIST(13000, 10) },
	  "ask 38000 census" },
	{ RECEIPT,
	  54000,
	  LOST,
	  { ROUND(9, 45000, 53000), LIST(45000, 10) },
	  "ask 57000 census" },
	{ RECEIPT, 54000, LOST, { ROUND(9, 45000, 53000), FAR }, "ask 57000" },
	/* The end: only a check that ends after it gives up. */
	{ APPLIED,
	  59000,
	  PENDING,
	  { ROUND(9, 50000, 58000), NEAR },
	  "ask 60000" },
	{ APPLIED,
	  60000,
	  PENDING,
	  { ROUND(9, 59000, 60000), NEAR },
	  "check all census" },
	{ APPLIED,
	  60000,
	  PENDING,
	  { ROUND(9, 59000, 59900), NEAR, .checked = true },
	  "check all census" },
	{ APPLIED,
	  60050,
	  PENDING,
	  { ROUND(9, 60000, 60050), NEAR, .checked = true },
	  "finish" },
	{ APPLIED,
	  50000,
	  PENDING,
	  { ROUND(9, 41000, 49000), FAR },
	  "ask 53000" },
	{ APPLIED,
	  53000,
	  PENDING,
	  { ROUND(9, 45000, 53000), FAR },
	  "check all" },
	{ APPLIED,
	  30000,
	  DONE,
	  { ROUND(9, 25000, 30000), FAR },
	  "check all census" },
	{ APPLIED,
	  61000,
	  PENDING,
	  { ROUND(1, 0, 61000), FAR, .checked = true },
	  "finish" },
	{ FILE_STORED,
	  61000,
	  PENDING,
	  { ROUND(1, 0, 61000), FAR, .checked = true },
	  "check all" },
};

TEST(the_next_step_follows_from_the_time_and_the_members)
{
	EACH_ROW (i, table) {
		const struct row *r = &table[i];
		struct buf stamps = { 0 }, text = { 0 };
		struct request q = request_of(r->kind, &stamps);
		struct result_table s = parse_result_table(r->members);
		struct wait_state w = r->state;

		wait_begin(&w, T0, 60000, 0);
		describe(wait_next_step(&w, T0 + r->now_ms, &q, &s), &text);
		assert_string_equal(buf_said(&text), r->step);
		results_free_table(&s);
		buf_free(&stamps);
		buf_free(&text);
	}
}

TEST(a_write_to_many_members_gets_a_head_start)
{
	static const size_t rows[][2] = { { 4, 2 }, { 100, 50 }, { 900, 50 } };
	struct buf stamps = { 0 };
	struct request q = request_of(APPLIED, &stamps);
	struct wait_state w = { LIST(-20, 10) };

	wait_begin(&w, T0, 60000, 0);
	EACH_ROW (i, rows) {
		static struct result_row members[900];
		struct result_table s = { .rows = members,
					  .count = rows[i][0] };
		struct wait_step step = wait_next_step(&w, T0, &q, &s);

		assert_int_equal(step.action, WAIT_SLEEP);
		assert_int_equal(step.until_ms - T0, rows[i][1]);
		step = wait_next_step(&w, step.until_ms, &q, &s);
		assert_int_equal(step.action, WAIT_ASK);
		assert_false(step.relists);
	}
	buf_free(&stamps);
}

TEST(a_first_round_is_final_only_without_time_or_reason_to_wait)
{
	static const struct {
		const char *members;
		int list_ms, took_ms;
		bool everyone, checked;
	} rows[] = {
		{ DONE, 10, 200, true, true },
		{ DONE, 10, 300, true, false },
		{ DONE, 10, 200, false, false },
		{ PENDING, 10, 200, true, false },
		{ PENDING, 1900, 9000, true, false },
		{ PENDING, 2100, 9000, true, true },
	};

	EACH_ROW (i, rows) {
		struct wait_step step = { WAIT_ASK, T0 + 2000, rows[i].everyone,
					  true };
		struct result_table s = parse_result_table(rows[i].members);
		struct wait_state w = { 0 };

		s.list_ms = rows[i].list_ms;
		wait_record_round(&w, step, T0, T0 + rows[i].took_ms, &s);
		assert_int_equal(w.checked, rows[i].checked);
		results_free_table(&s);
	}
}

TEST(a_list_is_stale_unless_a_census_has_renewed_it)
{
	struct wait_state w = { NEAR };

	wait_record_round(&w, (struct wait_step){ .relists = true }, T0 + 900,
			  T0 + 950, NULL);
	wait_record_round(&w, (struct wait_step){ 0 }, T0 + 1000, T0 + 1050,
			  &(struct result_table){ 0 });
	assert_true(w.stale);
	wait_record_round(&w, (struct wait_step){ 0 }, T0 + 2000, T0 + 2050,
			  &(struct result_table){ .list_ms = 10 });
	assert_false(w.stale);
}

TEST(the_list_before_the_write_counts_and_progress_restarts_the_wait)
{
	static const int rows[][3] = { { 10000, 3000, 7000 },
				       { 10000, 9500, 2000 },
				       { 500, 9500, 500 } };

	EACH_ROW (i, rows) {
		struct wait_state w = { 0 };

		wait_begin(&w, T0, rows[i][0], rows[i][1]);
		assert_int_equal(w.end_ms, T0 + rows[i][2]);
		wait_record_round(&w, (struct wait_step){ 0 }, T0, T0 + 400,
				  &(struct result_table){ .progressed = true });
		assert_int_equal(w.end_ms, T0 + 400 + rows[i][0]);
	}
}

TEST(gained_messages_restart_the_wait_unless_the_member_crawls)
{
	static const struct {
		int answered_ms, now_ms, gained, overtime_ms, end_ms;
	} rows[] = {
		{ 0, 2000, 0, 60000, 10000 },
		{ 0, 2000, 249, 60000, 10000 },
		{ 0, 2000, 250, 60000, 12000 },
		{ 8000, 10000, 250, 60000, 20000 },
		{ 2000, 10000, 999, 60000, 10000 },
		{ 9950, 10000, 100, 60000, 10000 }, /* a burst */
		{ 8000, 10000, 9000, 3000, 13000 },
		{ 8000, 10000, 9000, 0, 10000 }, /* the call of a program */
	};

	EACH_ROW (i, rows) {
		struct request q = { .overtime_ms = rows[i].overtime_ms,
				     .message_bytes = 1000 };
		struct wait_state w = { ROUND(1, 0, rows[i].answered_ms) };

		wait_begin(&w, T0, 10000, 0);
		wait_extend_on_progress(&w, T0 + rows[i].now_ms, &q,
					(uint64_t)rows[i].gained);
		assert_int_equal(w.end_ms, T0 + rows[i].end_ms);
	}
}

TEST(overtime_suffices_for_all_messages_and_ends_with_the_ttl)
{
	static const int rows[][3] = {
		/* bytes, TTL, overtime */
		{ 20000000, 0, 160000 },
		{ 20000000, 30000, 20000 },
		{ 20000000, 5000, 0 },
		{ 1000, 30000, 8 },
		{ 2000000000, 0, REQUEST_OVERTIME_MAX_MS }
	};

	EACH_ROW (i, rows) {
		struct published p = { .bytes = (uint64_t)rows[i][0] };

		assert_int_equal(published_overtime_ms(&p, 10000, rows[i][1]),
				 rows[i][2]);
	}
}

/* Runs a whole wait on a virtual clock, and returns its duration. A census
 * takes five round trips, and a question four. */
static int64_t run(enum kind kind, const char *members, int wait_ms, int rtt_ms)
{
	struct buf stamps = { 0 };
	struct request q = request_of(kind, &stamps);
	struct result_table s = parse_result_table(members);
	struct wait_state w = { LIST(-5 * rtt_ms, 5 * rtt_ms) };
	int64_t now_ms = T0;

	wait_begin(&w, now_ms, wait_ms, 0);
	for (struct wait_step step;
	     (step = wait_next_step(&w, now_ms, &q, &s)).action !=
	     WAIT_FINISH;) {
		int64_t asked_ms = now_ms;

		s.list_ms = step.relists ? 5 * rtt_ms : 0;
		if (step.action != WAIT_SLEEP)
			now_ms += s.list_ms + 4 * rtt_ms;
		now_ms = MAX(now_ms, step.until_ms);
		assert_compare(now_ms, >, asked_ms);
		assert_compare(w.rounds, <, 100);
		if (step.action != WAIT_SLEEP)
			wait_record_round(&w, step, asked_ms, now_ms, &s);
	}
	results_free_table(&s);
	buf_free(&stamps);
	return now_ms - T0;
}

TEST(a_wait_never_ends_early_and_at_most_one_question_late)
{
	for (int rtt_ms = 1; rtt_ms < 3000; rtt_ms += rtt_ms / 2 + 1) {
		/* With a quick census, the last two rounds may each take one.
		 */
		int late_ms = (rtt_ms > 200 ? 4 : 18) * rtt_ms;

		for (int wait_ms = 0; wait_ms < 200000;
		     wait_ms += wait_ms / 8 + 333)
			for (enum kind k = RECEIPT; k <= APPLIED; k++) {
				assert_in_range(
					run(k, PENDING, wait_ms, rtt_ms),
					wait_ms, wait_ms + late_ms);
				assert_in_range(run(k, LOST, wait_ms, rtt_ms),
						wait_ms, wait_ms + late_ms);
			}
	}
}

#define MACHINE(result, run) \
	"complete\n" result "\t" run "\t127.0.0.1:1\ta\tline\n"

/* Runs a wait of 6 s for a machine that cannot be dialed, that a census misses
 * from gone_ms on, and that has applied the key from back_ms on. Returns its
 * result, and the duration in *took_ms. */
static enum outcome run_move(int gone_ms, int back_ms, int list_ms,
			     int64_t *took_ms)
{
	const char *seen = MACHINE("unreachable\t0", "0");
	struct buf stamps = { 0 };
	struct request q = request_of(APPLIED, &stamps);
	struct result_table s = parse_result_table(seen);
	struct wait_state w = { LIST(-list_ms, list_ms) };
	int64_t now_ms = T0;
	enum outcome result;

	wait_begin(&w, now_ms, 6000, 0);
	for (struct wait_step step;
	     (step = wait_next_step(&w, now_ms, &q, &s)).action !=
	     WAIT_FINISH;) {
		int64_t asked_ms = now_ms;
		struct result_table next;

		if (step.action == WAIT_SLEEP) {
			now_ms = step.until_ms;
			continue;
		}
		if (step.relists && now_ms >= T0 + gone_ms)
			seen = now_ms < T0 + back_ms ? MACHINE("absent\t0", "0")
						     : DONE;
		next = parse_result_table(seen);
		next.list_ms = step.relists ? list_ms : 0;
		assert_true(
			results_keep_missing_rows(&next, &q, s.rows, s.count));
		results_free_table(&s);
		s = next;
		now_ms = MAX(now_ms + s.list_ms + 1, step.until_ms);
		wait_record_round(&w, step, asked_ms, now_ms, &s);
		assert_compare(w.rounds, <, 100);
	}
	result = s.rows[0].outcome;
	*took_ms = now_ms - T0;
	results_free_table(&s);
	buf_free(&stamps);
	return result;
}

TEST(a_machine_that_changes_its_address_is_never_absent)
{
	int64_t took_ms;

	for (int list_ms = 1; list_ms < 2000; list_ms *= 3)
		for (int ms = 0; ms < 8000; ms += 50)
			assert_int_not_equal(
				run_move(ms, ms + 400, list_ms, &took_ms),
				OUTCOME_ABSENT);
}

TEST(a_machine_that_stays_away_delays_the_end_only_if_it_went_late)
{
	int64_t took_ms;

	assert_int_equal(run_move(1000, 99000, 10, &took_ms), OUTCOME_ABSENT);
	assert_in_range(took_ms, 6000, 6050);
	assert_int_equal(run_move(5900, 99000, 10, &took_ms), OUTCOME_ABSENT);
	assert_in_range(took_ms, 6500, 6550);
}

TEST(machines_that_vanish_one_after_another_delay_the_end_once)
{
	struct wait_step check = { WAIT_CHECK, 0, true, true };
	struct buf stamps = { 0 };
	struct request q = request_of(APPLIED, &stamps);
	struct result_table s = parse_result_table(MACHINE("absent\t0", "0"));
	struct wait_state w = { 0 };

	s.vanished = true;
	s.list_ms = 10;
	wait_begin(&w, T0, 6000, 0);
	wait_record_round(&w, check, T0 + 6000, T0 + 6020, &s);
	assert_int_equal(wait_next_step(&w, T0 + 6020, &q, &s).action,
			 WAIT_SLEEP);
	wait_record_round(&w, check, T0 + 6600, T0 + 6620, &s);
	assert_int_equal(wait_next_step(&w, T0 + 6620, &q, &s).action,
			 WAIT_FINISH);
	results_free_table(&s);
	buf_free(&stamps);
}
