/* What must stay private or revoked: the output of steps, evident secrets, and
 * the lines that a release has removed from `signers`. */
#include "base/revocation.h"
#include "deploy/pure/step_output.h"

#include "test.h"

#define HEAD "seedpeer-output 1 app/abc 7\n"
#define ANN "* ssh-ed25519 AAAAann"
#define BOB "* ssh-ed25519 AAAAbob"
#define LIMITED_BOB "app/* ssh-ed25519 AAAAbob"

static const struct release app = { .name = "app",
				    .target_sha256 = "abc",
				    .serial = 7 };
static struct buf text;

static int free_text(void **state)
{
	(void)state;
	buf_free(&text);
	return 0;
}

TEST_GROUP(NULL, free_text);

TEST(a_rollback_adds_its_output_only_to_that_of_the_same_release)
{
	static const struct {
		const char *old;
		bool restoring;
		const char *text;
	} rows[] = {
		{ HEAD "check> a\n", false, HEAD "health> x\n" },
		{ HEAD "reload> a\nrestoring: reload> b\n", true,
		  HEAD "reload> a\nrestoring: health> x\n" },
		{ HEAD "restoring: reload> b\n", true,
		  HEAD "restoring: health> x\n" },
		{ "seedpeer-output 1 app/abc 6\nreload> a\n", true,
		  HEAD "restoring: health> x\n" },
		{ "", true, HEAD "restoring: health> x\n" },
	};

	EACH_ROW (i, rows) {
		buf_reset(&text);
		step_output_format(&app, rows[i].old, rows[i].restoring,
				   STEP_HEALTH, "x", &text);
		assert_string_equal(buf_said(&text), rows[i].text);
	}
}

TEST(each_output_follows_the_status_of_its_step)
{
	static const struct {
		const char *error, *whole; /* NULL: no output is missing */
	} rows[] = {
		{ "reload: status 3", "reload: status 3: a" },
		{ "reload: signal 9; restored",
		  "reload: signal 9: a; restored" },
		{ "reload: timed out; restoring: health: status 1; NOT "
		  "restored",
		  "reload: timed out: a; restoring: health: status 1: b; NOT "
		  "restored" },
		{ "network: no; restoring: health: status 1; NOT restored",
		  "network: no; restoring: health: status 1: b; NOT restored" },
		{ "health: status 1; restored", "health: status 1; restored" },
		{ "reload: status 31: of an old agent; restored", NULL },
		{ "signature: not signed (status 255)", NULL },
	};
	char error[ERROR_MAX];

	EACH_ROW (i, rows) {
		FORMAT(error, "%s", rows[i].error);
		assert_int_equal(step_output_is_missing(error),
				 rows[i].whole != NULL);
		step_output_insert(HEAD "reload> a\nrestoring: health> b\n",
				   error, sizeof error);
		assert_string_equal(error, rows[i].whole != NULL
						   ? rows[i].whole
						   : rows[i].error);
	}
}

TEST(a_request_names_one_release_and_is_no_script)
{
	static const char *const wrong[] = {
		"",
		"seedpeer-output 1 app/abc 7",
		"seedpeer-output 1 app/abc \n",
		"seedpeer-output 1 ../app/abc 7\n",
		"seedpeer-output 1 * 7\n",
		"seedpeer-output 1 app/abc 7\nmore",
	};
	struct output_request request;

	buf_reset(&text);
	step_output_request(&app, &text);
	assert_true(step_output_parse_request(&text, &request));
	assert_string_equal(request.head, HEAD);
	assert_string_equal(request.name, "app");
	assert_string_equal(request.identity, "app/abc");
	*text.data = '#';
	assert_false(step_output_parse_request(&text, &request));
	EACH_ROW (i, wrong) {
		buf_reset(&text);
		buf_char(&text, '\0');
		buf_str(&text, wrong[i]);
		assert_false(step_output_parse_request(&text, &request));
	}
}

TEST(content_that_only_its_owner_may_read_needs_prepare)
{
	static const struct {
		int mode;
		unsigned size; /* 0 for a removal */
		const char *prepare;
		bool pushed;
	} rows[] = {
		{ 0600, 1, "", false }, { 0711, 1, "", false },
		{ 0, 1, "", false },    { 0640, 1, "", true },
		{ 0604, 1, "", true },  { -1, 1, "", true },
		{ 0600, 0, "", true },  { 0600, 1, "true", true },
	};
	static struct release r;

	EACH_ROW (i, rows) {
		r.target.mode = rows[i].mode;
		r.content.size = rows[i].size;
		FORMAT(r.target.steps[STEP_PREPARE], "%s", rows[i].prepare);
		assert_int_equal(release_check_not_secret(&r), rows[i].pushed);
	}
}

TEST(which_lines_a_release_revokes)
{
	static const struct {
		const char *name, *revoked, *before, *after, *result;
	} rows[] = {
		{ "a removal", "", ANN "\n" BOB " bob\n", ANN, BOB "\n" },
		{ "a demotion", "", BOB, LIMITED_BOB, BOB "\n" },
		{ "a new option", "", BOB,
		  "* valid-before=\"20300101\" ssh-ed25519 AAAAbob", BOB "\n" },
		{ "a line that becomes a comment", "", BOB, "# " BOB,
		  BOB "\n" },
		{ "a removed comment", "", "#" BOB, ANN, "" },
		{ "other blanks and another comment", "", BOB " bob\r\n",
		  " *\tssh-ed25519  AAAAbob robert", "" },
		{ "a later release", "# head\n" BOB "\n", ANN, ANN, BOB "\n" },
		{ "an older file is replaced", BOB "\n", BOB, ANN, BOB "\n" },
		{ "a return", BOB "\n" LIMITED_BOB "\n", ANN, ANN "\n" BOB,
		  LIMITED_BOB "\n" },
	};

	EACH_NAMED_ROW (i, rows) {
		buf_reset(&text);
		revocation_update(rows[i].revoked, rows[i].before,
				  rows[i].after, &text);
		assert_string_equal(buf_said(&text), rows[i].result);
	}
}

TEST(only_revoked_lines_leave_the_list)
{
	buf_reset(&text);
	assert_true(revocation_filter(
		"*\tssh-ed25519 AAAAbob robert\r\n" LIMITED_BOB "\n" BOB
		"by\n" ANN " ann\n" BOB,
		"# head\n" BOB "\n", &text));
	assert_string_equal(buf_said(&text),
			    "\n" LIMITED_BOB "\n" BOB "by\n" ANN " ann\n\n");
	assert_false(revocation_filter(BOB "\n", LIMITED_BOB "\n", &text));
}
