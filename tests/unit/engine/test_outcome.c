/* Tests the result that --applied derives from a View. */
#include "engine/query/outcome.h"

#include "test.h"

#define DAEMON .says_hook = true, .about = "web role=a"
#define HAS DAEMON, .has_value = true
#define OTHER_DATA .says_winner = true, .winner = { { 1 } }

enum question { KEY, SELECTED_KEY, ALL_KEYS };

static const struct row {
	enum question question;
	struct msg_view view;
	enum outcome outcome;
	bool pending;
} table[] = {
	{ KEY, { HAS, .hook = APPLY_APPLIED }, OUTCOME_APPLIED, false },
	{ KEY, { HAS, .hook = APPLY_NO_HOOK }, OUTCOME_NO_HOOK, false },
	{ SELECTED_KEY,
	  { HAS, .hook = APPLY_NO_HOOK },
	  OUTCOME_LACKS_HOOK,
	  false },
	{ KEY, { HAS, .hook = APPLY_RUNNING }, OUTCOME_RUNNING, true },
	{ KEY, { HAS, .hook = APPLY_WAITING }, OUTCOME_WAITING, true },
	{ KEY, { HAS, .hook = APPLY_FAILED }, OUTCOME_FAILED, false },
	{ KEY,
	  { HAS, .hook = APPLY_FAILED, .retries = true },
	  OUTCOME_FAILED,
	  true },
	{ KEY, { DAEMON, .hook = APPLY_APPLIED }, OUTCOME_UNCONFIRMED, true },
	{ KEY, { DAEMON, .hook = APPLY_NO_HOOK }, OUTCOME_UNCONFIRMED, true },
	{ KEY,
	  { HAS, .hook = APPLY_APPLIED, OTHER_DATA },
	  OUTCOME_REPLACED,
	  false },
	{ KEY,
	  { HAS, .hook = APPLY_NO_HOOK, OTHER_DATA },
	  OUTCOME_REPLACED,
	  false },
	{ KEY,
	  { HAS, .hook = APPLY_APPLIED, .says_winner = true },
	  OUTCOME_APPLIED,
	  false },
	{ KEY, { .has_value = true }, OUTCOME_UNSUPPORTED, false },
	{ KEY,
	  { .no_daemon = true, .id.incarnation = 7 },
	  OUTCOME_SKIPPED,
	  false },
	{ KEY,
	  { .no_daemon = true, .id.incarnation = 8 },
	  OUTCOME_UNREACHABLE,
	  true },
	{ KEY,
	  { .says_hook = true,
	    .about = "db",
	    .has_value = true,
	    .hook = APPLY_APPLIED },
	  OUTCOME_UNREACHABLE,
	  true },
	{ ALL_KEYS, { DAEMON, .hook = APPLY_APPLIED }, OUTCOME_APPLIED, false },
	{ ALL_KEYS, { DAEMON, .hook = APPLY_WAITING }, OUTCOME_WAITING, true },
	{ ALL_KEYS, { DAEMON, .hook = APPLY_FAILED }, OUTCOME_FAILED, false },
	{ ALL_KEYS,
	  { DAEMON, .hook = APPLY_FAILED, .waiting = 1 },
	  OUTCOME_FAILED,
	  true },
	{ ALL_KEYS, { .about = "web" }, OUTCOME_UNSUPPORTED, false },
};

TEST(each_view_has_its_outcome)
{
	const struct member_record listed = { .id.incarnation = 7,
					      .about = "web" };
	const uint8_t hashes[2 * HASH_BYTES] = { 0 };

	EACH_ROW (i, table) {
		const struct row *r = &table[i];
		struct record stamp = { .data = { hashes, sizeof hashes } };
		struct judgement j;

		j = outcome_for_applied(&r->view,
					r->question == ALL_KEYS ? NULL : &stamp,
					&listed, r->question == SELECTED_KEY);
		assert_int_equal(j.outcome, r->outcome);
		assert_int_equal(j.pending, r->pending);
	}
}

#define FILE_IS(state) \
	.about = "web", .says_file = true, .folders = true, .file = FILE_##state

TEST(a_file_is_confirmed_only_with_its_record_and_content)
{
	static const struct {
		struct msg_view view;
		const char *word;
		bool pending;
	} rows[] = {
		{ { FILE_IS(WHOLE), .has_value = true }, "ok", false },
		{ { FILE_IS(SKIPPED), .has_value = true }, "skipped", false },
		{ { FILE_IS(FETCHING), .has_value = true }, "fetching", true },
		{ { FILE_IS(NO_ROOM), .has_value = true }, "no-room", true },
		{ { FILE_IS(UNKNOWN), .has_value = true },
		  "unconfirmed",
		  true },
		{ { FILE_IS(WHOLE) }, "unconfirmed", true },
		{ { FILE_IS(SKIPPED) }, "unconfirmed", true },
		{ { .about = "db", .says_file = true }, "unreachable", true },
		{ { HAS, .says_value = true }, "unsupported", false },
		{ { .no_daemon = true }, "skipped", false },
	};
	const struct member_record listed = { .about = "web" };
	const struct record stamp = { .key = text_of("file~a") };

	EACH_ROW (i, rows) {
		struct judgement j =
			outcome_for_stored_file(&rows[i].view, &stamp, &listed);

		assert_string_equal(outcome_to_word(j.outcome), rows[i].word);
		assert_int_equal(j.pending, rows[i].pending);
	}
}

TEST(a_receipt_for_a_folder_must_cover_its_parts)
{
	const struct member_record listed = { .about = "web" };
	const struct record stamp = { .key = text_of("file~a") };
	struct msg_view v = { FILE_IS(WHOLE), .has_value = true };

	v.says_hook = true;
	v.hook = APPLY_APPLIED;
	for (int covers = 0; covers < 2; covers++) {
		v.folders = covers;
		assert_int_equal(
			outcome_for_stored_file(&v, &stamp, &listed).outcome,
			covers ? OUTCOME_OK : OUTCOME_UNSUPPORTED);
		assert_int_equal(
			outcome_for_applied(&v, &stamp, &listed, false).outcome,
			covers ? OUTCOME_APPLIED : OUTCOME_UNSUPPORTED);
	}
}

#define RUN(n) .id.incarnation = (n)
#define VALUE .says_value = true, .has_value = true
#define THROUGH(seq) .says_through = true, .through = (seq)

TEST(a_receipt_counts_only_from_the_listed_member)
{
	static const struct {
		struct msg_view view;
		const char *message, *value;
	} rows[] = {
		{ { THROUGH(5), VALUE }, "ok", "ok" },
		{ { THROUGH(4), .says_value = true },
		  "unconfirmed",
		  "unconfirmed" },
		{ { .holds_message = true }, "unsupported", "unsupported" },
		{ { THROUGH(0), RUN(7) }, "unconfirmed", "unsupported" },
		{ { THROUGH(5), RUN(7), .no_daemon = true }, "ok", "skipped" },
		{ { THROUGH(5), RUN(8), .no_daemon = true },
		  "unreachable",
		  "unreachable" },
		{ { RUN(7), .no_daemon = true, .sends_only = true },
		  "skipped",
		  "skipped" },
		{ { THROUGH(5), VALUE, RUN(8), .about = "db" },
		  "unreachable",
		  "unreachable" },
		{ { THROUGH(5), VALUE, RUN(8), .about = "db", .previous = 7 },
		  "ok",
		  "ok" },
		{ { THROUGH(5), VALUE, RUN(7), .about = "db" }, "ok", "ok" },
		{ { THROUGH(5), VALUE, RUN(8), .about = "web" }, "ok", "ok" },
	};
	const struct member_record listed = { RUN(7), .about = "web" };

	EACH_ROW (i, rows) {
		for (int value = 0; value < 2; value++) {
			struct msg_look look = { .names_message = value == 0,
						 .names_value = value == 1,
						 .seq = 5 };
			struct judgement j = outcome_for_receipt(
				&rows[i].view, &look, &listed, true);

			assert_string_equal(outcome_to_word(j.outcome),
					    look.names_value ? rows[i].value
							     : rows[i].message);
			assert_int_equal(j.pending,
					 j.outcome == OUTCOME_UNCONFIRMED ||
						 j.outcome ==
							 OUTCOME_UNREACHABLE);
		}
	}
}

TEST(a_pipeline_may_replace_a_member_that_is_no_machine)
{
	struct msg_view v = { THROUGH(5), RUN(8), .no_daemon = true };
	struct msg_look look = { .names_message = true, .seq = 5 };
	struct member_record listed = { RUN(7) };

	assert_int_equal(outcome_for_receipt(&v, &look, &listed, false).outcome,
			 OUTCOME_OK);
}

TEST(each_word_is_read_back)
{
	for (enum outcome o = 0; o < OUTCOME_UNKNOWN; o++)
		assert_string_equal(
			outcome_to_word(outcome_from_word(outcome_to_word(o))),
			outcome_to_word(o));
	for (enum answer_verdict v = 0; v <= ANSWER_SKIPPED; v++)
		assert_int_not_equal(outcome_from_word(answer_verdict_name(v)),
				     OUTCOME_UNKNOWN);
	assert_int_equal(outcome_from_word("skipped"), OUTCOME_SKIPPED);
	assert_int_equal(outcome_from_word("no-hook"), OUTCOME_NO_HOOK);
	assert_int_equal(outcome_from_word("new"), OUTCOME_UNKNOWN);
}
