#include "wire/machine.h"

#include "records.h"
#include "texts.h"

/* Appends a record with that text, or a deletion for NULL. */
static void add(struct buf *b, const char *key, const char *data)
{
	record_add(b, &(struct record){ .key = text_of(key),
					.data = { (const uint8_t *)data,
						  text_of(data).n },
					.deleted = data == NULL });
}

static void expect_next(struct bytes *rest, const char *address,
			const char *name, const char *tags)
{
	struct member_record m;

	assert_true(machine_next(rest, &m));
	assert_int_equal(m.state, MEMBER_ABSENT);
	assert_string_equal(addr_text(&m.id.addr).s, address);
	assert_string_equal(about_split(m.about).name, name);
	assert_string_equal(about_split(m.about).tags, tags);
}

TEST(reads_the_address_and_tags_and_ignores_later_fields)
{
	struct buf b = { 0 };
	struct bytes rest;

	add(&b, "$a", "10.0.0.1:4000 role=web,zone=b");
	add(&b, "$b", "[::1]:5 ");
	add(&b, "$c", "10.0.0.3:1");
	add(&b, "$d", "10.0.0.4:1 k=v more");
	add(&b, "$e", "10.0.0.5:1  more");
	rest = bytes_of(&b);
	expect_next(&rest, "10.0.0.1:4000", "a", "role=web,zone=b");
	expect_next(&rest, "[::1]:5", "b", "");
	expect_next(&rest, "10.0.0.3:1", "c", "");
	expect_next(&rest, "10.0.0.4:1", "d", "k=v");
	expect_next(&rest, "10.0.0.5:1", "e", "");
	assert_false(machine_next(&rest, &(struct member_record){ 0 }));
	buf_free(&b);
}

TEST(the_third_word_is_the_version_if_it_can_be_one)
{
	static const struct {
		const char *data, *version;
	} rows[] = { { "10.0.0.1:1 k=v 0.18.0", "0.18.0" },
		     { "10.0.0.1:1  0.19.1 more", "0.19.1" },
		     { "10.0.0.1:1 k=v", "" },
		     { "10.0.0.1:1", "" },
		     { "10.0.0.1:1 k=v \033[2J", "" },
		     { "10.0.0.1:1 k=v 01234567890123456789012345678901",
		       "" } };

	EACH_ROW (i, rows) {
		SCOPED_BUF b = {};
		struct member_record m;

		add(&b, "$a", rows[i].data);
		assert_true(machine_find(bytes_of(&b), "a", &m));
		assert_string_equal(m.version, rows[i].version);
	}
}

TEST(skips_values_deletions_and_unreadable_data)
{
	static const char *const texts[] = { "",
					     " k=v",
					     "10.0.0.1 k=v",
					     "host:1",
					     "10.0.0.1:1 k",
					     "10.0.0.1:1 k=\033",
					     "10.0.0.1:1 k=\"" };
	static const char *const unknown[] = { "web",   "web-10", "gone", "bad",
					       "value", "alue",   "" };
	struct buf b = { 0 };
	struct bytes rest;

	add(&b, "value", "10.0.0.1:1 k=v");
	add(&b, "$gone", NULL);
	add_record(&b, "$large", 1, VALUE_MAX);
	EACH_ROW (i, texts)
		add(&b, "$bad", texts[i]);
	add(&b, "$web-1", "10.0.0.2:1 k=v");
	rest = bytes_of(&b);
	assert_true(machine_is_known(rest, "web-1"));
	EACH_ROW (i, unknown)
		assert_false(machine_is_known(rest, unknown[i]));
	expect_next(&rest, "10.0.0.2:1", "web-1", "k=v");
	buf_free(&b);
}

TEST(keeps_the_longest_name_address_and_tags)
{
	const char *text = "[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535";
	struct buf b = { 0 };
	struct member_record m;
	struct about about;
	struct addr address;
	struct bytes rest;

	snprintf(about.name, sizeof about.name, "%0*d", ABOUT_NAME_MAX, 1);
	snprintf(about.tags, sizeof about.tags, "k=%0*d", ABOUT_TAGS_MAX - 2,
		 1);
	assert_true(addr_parse(text, strlen(text), &address));
	add(&b, machine_key(about.name).s,
	    machine_data(&address, about.tags).s);
	rest = bytes_of(&b);
	assert_true(records_are_valid(rest));
	assert_true(machine_find(rest, about.name, &m));
	assert_string_equal(m.version, SEEDPEER_VERSION);
	expect_next(&rest, text, about.name, about.tags);
	buf_free(&b);
}

static bool is_valid(struct plain_text key, const char *writer)
{
	struct buf b = { 0 };
	bool valid;

	record_add(&b, &(struct record){ key, .writer = text_of(writer) });
	valid = records_are_valid(bytes_of(&b));
	buf_free(&b);
	return valid;
}

TEST(key_has_a_valid_name)
{
	static const char *const good[] = { "$a", "$.a..b", "$küche",
					    "$服务器" };
	static const char *const bad[] = { "$",     "$$a",           "$-a",
					   "$a b",  "$a=b",          "$*",
					   "$\xc3", "$\xe2\x80\x8b", "a$",
					   "küche" };
	char long_key[ABOUT_NAME_MAX + 3];

	EACH_ROW (i, good)
		assert_true(is_valid(text_of(good[i]), ""));
	EACH_ROW (i, bad)
		assert_false(is_valid(text_of(bad[i]), ""));
	assert_false(is_valid((struct plain_text){ "$a\0b", 4 }, ""));
	snprintf(long_key, sizeof long_key, "$%0*d", ABOUT_NAME_MAX + 1, 1);
	assert_false(is_valid(text_of(long_key), ""));
}

TEST(writer_may_be_a_name_beyond_ascii)
{
	assert_true(is_valid(text_of("k"), "küche"));
	assert_false(is_valid(text_of("k"), "kü\"che"));
	assert_false(is_valid(text_of("k"), "k\xc2\x9b"));
}

static bool is_allowed(enum value_action action, const char *keys,
		       struct bytes data)
{
	struct msg_value_request q = { action, text_of(keys), .data = data };

	return value_request_check(&q).status == VALUE_OK;
}

TEST(no_request_for_values_can_name_a_machine)
{
	static const enum value_action actions[] = { VALUE_GET, VALUE_LIST,
						     VALUE_FOLLOW, VALUE_PUT,
						     VALUE_DELETE };
	const struct bytes none = { 0 };
	struct buf b = { 0 };

	EACH_ROW (i, actions)
		assert_false(is_allowed(actions[i], "$web", none));
	add(&b, "a", "x");
	assert_true(is_allowed(VALUE_IMPORT, NULL, bytes_of(&b)));
	add(&b, "$web", "10.0.0.1:1");
	assert_false(is_allowed(VALUE_IMPORT, NULL, bytes_of(&b)));
	assert_true(is_allowed(VALUE_FORGET, "$web", none));
	assert_false(is_allowed(VALUE_FORGET, "$", none));
	assert_true(is_allowed(VALUE_MACHINES, NULL, none));
	buf_free(&b);
}

TEST(names_are_compared_without_their_tags)
{
	assert_int_equal(about_compare_names("web z=1", "web a=1"), 0);
	assert_compare(about_compare_names("web z=1", "web-1"), <, 0);
	assert_compare(about_compare_names("x", "web-1 a=1"), >, 0);
	assert_compare(about_compare_names(" z=1", "a"), <, 0);
}
