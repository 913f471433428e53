#include "base/topic.h"

#include "test.h"

TEST(patterns_match_whole_words)
{
	static const struct {
		const char *filter, *topic;
		bool passes;
	} rows[] = {
		{ "", "", true },
		{ ">", "", false },
		{ "*", "", false },
		{ "a", "a", true },
		{ "a", "A", false },
		{ "a", "ab", false },
		{ "ab", "a", false },
		{ "a", "a.b", false },
		{ "a.*", "a", false },
		{ "a.*", "a.bc", true },
		{ "a.*", "a.b.c", false },
		{ "a.>", "a", false },
		{ "a.>", "a.b.c", true },
		{ "*.b", "a.c", false },
		{ "x  *.b y", "a.b", true },
		{ "app/>", "app/db/nginx.conf", true },
		{ "app/>", "app/", true },
		{ "app/>", "app", false },
		{ "app/>", "app2/a", false },
		{ "web>", "web", true },
		{ "web>", "web1", true },
		{ "web>", "web.a", true },
		{ "web>", "we.b", false },
		{ "web>", "a.web", false },
		{ "*.b>", "a.bc.d", true },
		{ "*.b>", "a", false },
	};

	EACH_ROW (i, rows)
		assert_int_equal(topic_matches_filter(rows[i].filter,
						      rows[i].topic,
						      strlen(rows[i].topic)),
				 rows[i].passes);
}

TEST(only_a_pattern_for_keys_may_be_a_prefix)
{
	static const char *const prefixes[] = { "app/>", "web>", "*.a:b>" };
	static const char *const invalid[] = { "a>b",  "a>.b", "a>>", ">>",
					       "*>",   "a*>",  "a/*", ".>",
					       "a..>", "a$>" };
	char filter[TOPIC_FILTER_MAX] = "";

	EACH_ROW (i, prefixes) {
		assert_null(topic_key_filter_add(filter, prefixes[i]));
		assert_non_null(topic_filter_add(filter, prefixes[i]));
		assert_non_null(topic_filter_fault(prefixes[i]));
		assert_non_null(
			topic_key_fault(prefixes[i], strlen(prefixes[i])));
	}
	assert_null(topic_key_filter_fault(filter));
	EACH_ROW (i, invalid)
		assert_non_null(topic_key_filter_fault(invalid[i]));
}

TEST(lengths_are_checked_to_the_byte)
{
	char filter[TOPIC_FILTER_MAX] = "", topic[TOPIC_MAX + 1];

	memset(topic, 'x', sizeof topic);
	assert_non_null(topic_fault(topic, TOPIC_MAX + 1));
	assert_null(topic_fault(topic, TOPIC_MAX));
	topic[TOPIC_MAX] = '\0';
	for (int i = 0; i < 4; i++)
		assert_null(topic_filter_add(filter, topic));
	assert_non_null(topic_filter_add(filter, "a"));
	assert_int_equal(strlen(filter), TOPIC_FILTER_MAX - 1);
	assert_non_null(topic_fault("a.", 2));
	assert_non_null(topic_fault("a\0b", 3));
}

TEST(patterns_overlap_if_a_key_can_match_both)
{
	static const struct {
		const char *a, *b;
		bool overlap;
	} rows[] = {
		{ "a.b", "a.b", true },    { "a.b", "a.bc", false },
		{ "a.>", "a", false },     { "a>", "a", true },
		{ "a.>", "b.>", false },   { "a.>", "*.b", true },
		{ "a.*", "a.b.c", false }, { "a.*", "a.b.>", false },
		{ "*.b", "app/>", true },  { "app/>", "ap>", true },
		{ "app/>", "app", false }, { "*.a", "*.b", false },
		{ ">", "*.a", true },      { "*", "a.>", false },
	};

	EACH_ROW (i, rows) {
		const char *a = rows[i].a, *b = rows[i].b;

		assert_int_equal(topic_filter_overlaps(a, b), rows[i].overlap);
		assert_int_equal(topic_filter_overlaps(b, a), rows[i].overlap);
	}
	assert_true(topic_filter_overlaps("", "a"));
	assert_true(topic_filter_overlaps("b a", "a c b"));
	assert_false(topic_filter_overlaps("a d", "a c b"));
}

TEST(filters_are_equal_in_any_order)
{
	assert_true(topic_filters_equal("a b.>", "b.> a a"));
	assert_true(topic_filters_equal("", ""));
	assert_false(topic_filters_equal("a", ""));
	assert_false(topic_filters_equal("a", "a b"));
	assert_false(topic_filters_equal("ab", "a"));
}
