#include "base/typed.h"

#include "test.h"

struct row {
	const char *text;
	const char *words[6]; /* NULL behind the last; none: refused */
};

static const struct row rows[] = {
	{ "cat", { "cat" } },
	{ "  a \t b  ", { "a", "b" } },
	{ "sh -c 'echo \"$X\" | wc \\'",
	  { "sh", "-c", "echo \"$X\" | wc \\" } },
	{ "a \"b \\\"c\\\" \\\\ \\n $d\"", { "a", "b \"c\" \\ \\n $d" } },
	{ "a\\ b \\\" \\\\", { "a b", "\"", "\\" } },
	{ "a '' \"\"", { "a", "", "" } },
	{ "a'b c'\"d e\"f", { "ab cd ef" } },
	{ "a \"it's\" '\"'", { "a", "it's", "\"" } },
	{ "a > b; c & $(d) *", { "a", ">", "b;", "c", "&", "$(d)" } },
	{ "", { NULL } },
	{ " \t", { NULL } },
	{ "''", { NULL } },
	{ "'' a", { NULL } },
	{ "a 'b", { NULL } },
	{ "a \"b", { NULL } },
	{ "a \"b\\\"", { NULL } },
	{ "a \\", { NULL } },
};

TEST(words_are_split_as_a_shell_would_without_its_magic)
{
	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		char *text = exact_copy(rows[i].text, strlen(rows[i].text) + 1);
		struct command c;
		enum err e = command_split(text, &c);

		free(text);
		if (rows[i].words[0] == NULL) {
			assert_int_equal(e, ERR_SYNTAX);
			continue;
		}
		assert_int_equal(e, ERR_OK);
		assert_null(c.argv[c.argc]);
		for (size_t j = 0; j < 6 && rows[i].words[j] != NULL; j++) {
			assert_in_range(j, 0, c.argc - 1);
			assert_string_equal(c.argv[j], rows[i].words[j]);
		}
	}
}

TEST(the_longest_commands_fit)
{
	char text[COMMAND_MAX + 1];
	struct command c;

	memset(text, 'a', sizeof text);
	text[COMMAND_MAX - 1] = '\0';
	assert_int_equal(command_split(text, &c), ERR_OK);
	assert_int_equal(strlen(c.argv[0]), COMMAND_MAX - 1);
	for (size_t i = 1; i < COMMAND_MAX - 1; i += 2)
		text[i] = ' ';
	assert_int_equal(command_split(text, &c), ERR_OK);
	assert_int_equal(c.argc, COMMAND_WORDS_MAX);
	assert_null(c.argv[c.argc]);
	text[COMMAND_MAX - 1] = 'a';
	text[COMMAND_MAX] = '\0';
	assert_int_equal(command_split(text, &c), ERR_TOO_LONG);
}

TEST(a_variable_that_no_shell_expands_gets_a_warning)
{
	static const struct {
		const char *text;
		bool warns;
	} commands[] = {
		{ "tee /a/$SEEDPEER_VALUE_KEY", true },
		{ "tee /a/${SEEDPEER_VALUE_KEY}.txt", true },
		{ "tee \"$HOME/a\"", true },
		{ "run --host=$HOSTNAME", true },
		{ "logger \"it's from $SEEDPEER_ORIGIN\"", true },
		{ "logger -t 'a b' \"$SEEDPEER_ORIGIN\"", true },
		{ "curl -c jar http://a/$SEEDPEER_TOPIC", true },
		{ "sh run.sh \"$SEEDPEER_TOPIC\"", true },
		{ "sh -c 'cat >$1' - a/$SEEDPEER_TOPIC", true },
		{ "sh -c 'cat >a/$SEEDPEER_TOPIC'", false },
		{ "sudo bash -ec  \"cat >a/$SEEDPEER_TOPIC\"", false },
		{ "bash -ce \"echo $SEEDPEER_TOPIC\"", false },
		{ "sh -c -- \"echo $SEEDPEER_TOPIC\"", false },
		{ "sh -c -eu \"echo $SEEDPEER_TOPIC\"", false },
		{ "tee -a -- a/$SEEDPEER_TOPIC", true },
		{ "tar -cf a/$SEEDPEER_TOPIC b", true },
		{ "awk \"{ print $NF }\"", false },
		{ "echo '$HOME' a\\$HOME \"\\$HOME\"", false },
		{ "grep \"a$\" 5$ a$1 a${", false },
		{ "cat # not a/$HOME", false },
	};

	for (size_t i = 0; i < COUNT_OF(commands); i++) {
		const char *typed = commands[i].text;
		char *text = exact_copy(typed, strlen(typed) + 1);
		struct buf out = { 0 };

		if ((typed_command(text, &out) != NULL) != commands[i].warns)
			fail_msg("%s", typed);
		buf_free(&out);
		free(text);
	}
}
