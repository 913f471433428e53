/* Lines of --send --json. test_record.c has those of --put --json. */
#include "wire/json_line.h"

#include "texts.h"

/* Returns the TTL of a line with these further members, or NULL if invalid. */
static const char *ttl_of(const char *members)
{
	static char ttl[JSON_TTL_MAX];
	struct msg_message m = { 0 };
	const char *why = NULL;
	char line[200];
	int n = snprintf(line, sizeof line,
			 "{%s\"data\":\"a\\nb\",\"topic\":\"t\"}",
			 json(members));

	strcpy(ttl, "stale");
	if (json_line_read(line, (size_t)n, &m, ttl, &why) != ERR_OK) {
		assert_contains(why, "TTL");
		return NULL;
	}
	assert_int_equal(m.data_bytes, 3);
	assert_int_equal(m.topic.n, 1);
	assert_memory_equal(m.data, "a\nb", 3);
	return ttl;
}

TEST(ttl_is_a_duration_or_seconds_or_milliseconds)
{
	assert_string_equal(ttl_of("'ttl':'5m',"), "5m");
	assert_string_equal(ttl_of("'ttl':1.5,"), "1.5");
	assert_string_equal(ttl_of("'ttl_ms':250,"), "250ms");
	assert_string_equal(ttl_of("'ttl_ms':250,'ttl':'1h',"), "1h");
}

TEST(null_is_no_ttl)
{
	assert_string_equal(ttl_of(""), "");
	assert_string_equal(ttl_of("'ttl':null,"), "");
	assert_string_equal(ttl_of("'ttl':null,'ttl_ms':7,"), "7ms");
}

TEST(empty_or_overlong_ttl_is_refused_and_never_cut)
{
	char members[100];

	assert_null(ttl_of("'ttl':'',"));
	snprintf(members, sizeof members, "'ttl_ms':1%0*d,", JSON_TTL_MAX - 4,
		 0);
	assert_string_equal(ttl_of(members) + JSON_TTL_MAX - 4, "0ms");
	snprintf(members, sizeof members, "'ttl_ms':1%0*d,", JSON_TTL_MAX - 3,
		 0);
	assert_null(ttl_of(members));
}

TEST(ttl_of_another_type_does_not_pass_for_none)
{
	static const char *const list[] = { "'ttl':true,", "'ttl':false,",
					    "'ttl':[],", "'ttl_ms':{}," };

	EACH_ROW (i, list) {
		const char *ttl = ttl_of(list[i]);

		assert_true(ttl == NULL || strcspn(ttl, "tf[{") < strlen(ttl));
	}
}

static struct msg_message message;
static const char *fault;

static enum err read_line(const char *text)
{
	static char line[1024];
	char ttl[JSON_TTL_MAX];

	strcpy(line, json(text));
	return json_line_read(line, strlen(line), &message, ttl, &fault);
}

TEST(only_real_reports_of_a_loss_are_skipped)
{
	static const char *const others[] = {
		"{'event':'login'}",
		"{'event':'gap'}",
		"{'event':'missed'}",
		"{'event':'gap','origin':'a:1','first':1}",
		"{'event':'gap','from_ms':1,'to_ms':2}",
		"{'event':'gaps','origin':'a:1','first':1,'last':2}",
		"{'event':1,'from_ms':1,'to_ms':2}",
	};

	assert_int_equal(
		read_line("{'event':'gap','origin':'a:1','first':1,'last':2}"),
		ERR_NOT_FOUND);
	assert_int_equal(read_line("{'event':'missed','from_ms':1,'to_ms':2}"),
			 ERR_NOT_FOUND);
	assert_int_equal(read_line("{'event':'missed','from_ms':1,'to_ms':2,"
				   "'data':'x'}"),
			 ERR_OK);
	EACH_ROW (i, others) {
		assert_int_equal(read_line(others[i]), ERR_SYNTAX);
		assert_contains(fault, "data");
	}
}

TEST(other_members_may_be_nested_deeply)
{
	char line[512] = "{'x':";

	memset(line + strlen(line), '[', 30);
	strcat(line, "']\\'}'");
	memset(line + strlen(line), ']', 30);
	assert_int_equal(read_line(strcat(line, ",'data':'{[a'}")), ERR_OK);
	assert_int_equal(message.data_bytes, 3);
	assert_memory_equal(message.data, "{[a", 3);
}

TEST(an_indented_object_is_refused_with_the_cure)
{
	assert_int_equal(read_line("{"), ERR_SYNTAX);
	assert_contains(fault, "jq -c");
}
