#include "records.h"

#include "base/rng.h"

#include <limits.h>
#include <stdio.h>

#define PICK(rng, texts) \
	(texts)[rng_below(rng, sizeof(texts) / sizeof *(texts))]

static void add_words(struct buf *b, struct rng *rng, bool wild)
{
	static const char *const words[] = { "a",   "b",  "ab", "a/b", "b:a",
					     "a/a", "/a", "b/", "a//b" };
	uint64_t n = 1 + rng_below(rng, 3);

	for (uint64_t i = 0; i < n; i++) {
		buf_str(b, i > 0 ? "." : "");
		if (wild && rng_below(rng, 4) == 0)
			buf_str(b, i + 1 == n && rng_below(rng, 2) ? ">" : "*");
		else
			buf_str(b, PICK(rng, words));
	}
}

static void write_keys(struct value_table *t, struct rng *rng, int count)
{
	while (count-- > 0) {
		struct buf key = { 0 };

		buf_str(&key, rng_below(rng, 20) == 0 ? "$" : "");
		add_words(&key, rng, false);
		buf_char(&key, '\0');
		assert_int_equal(merge_record(t, (const char *)key.data,
					      t->serial + 1,
					      rng_below(rng, 5) ? 1 : DELETED,
					      TABLE_UNLIMITED),
				 ERR_OK);
		t->serial += rng_below(rng, 2); /* a change without a record */
		buf_free(&key);
	}
}

static const struct value *next_plain(const struct value_table *t, uint64_t *at,
				      const char *filter,
				      uint64_t deletions_after)
{
	const struct value *v;

	while ((v = table_next(t, at)) != NULL) {
		struct plain_text key = value_record(v).key;

		if (value_record(v).deleted && v->serial <= deletions_after)
			continue;
		if (is_machine_key(key)
			    ? *filter == MACHINE_MARK
			    : topic_matches_filter(filter, key.at, key.n))
			break;
	}
	return v;
}

/* Returns the number of matches. The table changes during the search. */
static size_t compare(struct value_table *t, struct rng *rng, const char *text)
{
	struct key_filter f = key_filter_of(text);
	uint64_t at = 0, plain_at = 0;
	size_t found = 0;

	f.deletions_after = rng_below(rng, 2) * rng_below(rng, t->serial + 1);
	while (at < t->serial) {
		int effort = (int)rng_below(rng, 500);
		const struct value *v =
			table_at(t, table_next_match(t, &at, &f, &effort));

		if (v != NULL || at == t->serial) {
			assert_ptr_equal(v, next_plain(t, &plain_at, text,
						       f.deletions_after));
			assert_int_equal(at, plain_at);
		}
		found += v != NULL;
		write_keys(t, rng, rng_below(rng, 10) == 0);
	}
	return found;
}

TEST(finds_exactly_what_the_plain_filter_passes)
{
	static const int counts[] = { 1, 1, 1, 2, 3, FILTER_SKETCHES + 3 };
	struct value_table t = { 0 };
	size_t found = 0;
	struct rng rng;

	rng_init(&rng, 1);
	write_keys(&t, &rng, 1000);
	assert_compare(compare(&t, &rng, ""), >, 0);
	assert_compare(compare(&t, &rng, "$"), >, 0);
	assert_int_equal(compare(&t, &rng, TOPIC_FILTER_NONE), 0);
	for (int round = 0; round < 300; round++) {
		struct buf text = { 0 };

		for (int n = PICK(&rng, counts); n > 0; n--) {
			add_words(&text, &rng, true);
			buf_str(&text, n == 1 ? "" : n % 2 ? " " : " \t");
		}
		buf_char(&text, '\0');
		assert_null(topic_key_filter_fault((const char *)text.data));
		found += compare(&t, &rng, (const char *)text.data);
		buf_free(&text);
	}
	assert_compare(found, >, 3000);
	table_free(&t);
}

TEST(every_prefix_of_a_key_finds_it)
{
	static const char key[] = "/app//db:main/nginx.conf.d/";

	for (int n = 0; n < (int)sizeof key; n++) {
		char text[sizeof key + 1];
		struct key_filter f;

		snprintf(text, sizeof text, "%.*s>", n, key);
		assert_null(topic_key_filter_fault(text));
		f = key_filter_of(text);
		assert_int_equal(f.sketches[0] & ~key_sketch(text_of(key)), 0);
		assert_true(key_filter_passes(&f, text_of(key)));
	}
}

static bool exists(void *records, const char *pattern)
{
	return key_pattern_matches_any(pattern, bytes_of(records));
}

TEST(hints_only_at_patterns_that_miss_as_they_are)
{
	static const char *const keys[] = { "app/a", "db", "db1", "old/a" };
	char filter[] = "app/ db none old/ x.* x>";
	struct buf records = { 0 }, out = { 0 };

	EACH_ROW (i, keys)
		record_add(&records, &(struct record){ .key = text_of(keys[i]),
						       .deleted = i == 3 });
	key_filter_hint(filter, exists, &records, &out);
	assert_string_equal(buf_said(&out),
			    "no key matches 'app/', but some begin with it; "
			    "the pattern 'app/>' selects them\n");
	assert_string_equal(filter, "        none old/       ");
	buf_free(&records);
	buf_free(&out);
}

static bool appears_late(void *searches, const char *pattern)
{
	(void)pattern;
	return ++*(int *)searches > 1;
}

TEST(a_key_written_during_the_search_gets_no_hint)
{
	char filter[] = "web";
	struct buf out = { 0 };

	key_filter_hint(filter, appears_late, &(int){ 0 }, &out);
	assert_int_equal(out.len, 0);
}

static void fill(struct value_table *t, char separator)
{
	for (int i = 0; i < 5000; i++) {
		char key[32];

		snprintf(key, sizeof key, "app%c%d%cn%d", separator, i / 10,
			 separator, i % 10);
		assert_int_equal(merge_record(t, key, 1, 0, TABLE_UNLIMITED),
				 ERR_OK);
	}
}

static int keys_read(const struct value_table *t, const char *text)
{
	struct key_filter f = key_filter_of(text);
	int effort = INT_MAX;

	for (uint64_t at = 0; at < t->serial;)
		(void)table_next_match(t, &at, &f, &effort);
	return (INT_MAX - effort - (int)t->live) / KEY_EFFORT;
}

TEST(reads_few_keys_that_do_not_match)
{
	static const char *const texts[] = { "app.77.>", "*.77.*", "app/77/>",
					     "app:77:n1 app:78:n1", "$" };

	for (const char *separator = "./:"; *separator != '\0'; separator++) {
		struct value_table t = { 0 };

		fill(&t, *separator);
		EACH_ROW (i, texts)
			assert_compare(keys_read(&t, texts[i]), <, 100);
		table_free(&t);
	}
}

TEST(stops_when_the_effort_is_used_up)
{
	struct key_filter f = key_filter_of("other");
	struct value_table t = { 0 };
	uint64_t at = 0;
	int effort = 100;

	fill(&t, '.');
	assert_int_equal(table_next_match(&t, &at, &f, &effort), INDEX_NONE);
	assert_compare(at, >, 0);
	assert_compare(at, <=, 100);
	table_free(&t);
}

TEST(a_list_reads_no_deleted_key)
{
	struct key_filter f = key_filter_of("app.>");
	struct value_table t = { 0 };
	uint64_t at = 0;
	int effort = INT_MAX;

	assert_int_equal(merge_record(&t, "app.a", 1, 1, TABLE_UNLIMITED),
			 ERR_OK);
	assert_int_equal(merge_record(&t, "app.a", 2, DELETED, TABLE_UNLIMITED),
			 ERR_OK);
	f.deletions_after = t.serial;
	assert_int_equal(table_next_match(&t, &at, &f, &effort), INDEX_NONE);
	assert_compare(INT_MAX - effort, <, KEY_EFFORT);
	table_free(&t);
}
