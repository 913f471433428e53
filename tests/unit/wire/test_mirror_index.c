/* The index of a folder. In these tests, | stands for a NUL. */
#include "wire/mirror_index.h"
#include "wire/record.h"

#include "test.h"

#define HEX "0123456789abcdef"
#define PART "70000 " HEX HEX HEX HEX "\n"

static struct bytes bytes(const char *text)
{
	return (struct bytes){ (const void *)text, strlen(text) };
}

static void expect(const char *list, const char *entries, const char *word)
{
	const char *why = "no index", *name;
	struct mirror_index x;
	struct buf b = { 0 };

	mirror_add_head(&b, bytes(list));
	for (const char *c = entries; *c != '\0'; c++)
		buf_char(&b, *c == '|' ? '\0' : *c);
	if (mirror_open(bytes_of(&b), &x))
		why = mirror_validate_entries(x, &name);
	buf_free(&b);
	if (strstr(why != NULL ? why : "good", word) == NULL)
		fail_msg("%.60s: %s", entries, why != NULL ? why : "good");
}

TEST(only_one_tree_of_plain_names_in_canonical_form_is_valid)
{
	static const char *const rows[][3] = {
		{ "", "e0 |", "good" },
		{ PART, "d0 a|f3 a|x|ye0 |p0 b c|f0 \xff|e0 |", "good" },
		{ "", "f0 ..|e0 |", "plain" },
		{ "", "d0 .|e0 |e0 |", "plain" },
		{ "", "f0 a/b|e0 |", "plain" },
		{ "", "f0 |e0 |", "plain" },
		{ "", "d0 a|e0 |f0 a|e0 |", "repeated" },
		{ "", "f0 b|f0 a|e0 |", "order" },
		{ "", "", "invalid" },
		{ "", "d0 a|e0 |", "invalid" },
		{ "", "e0 |f0 a|", "invalid" },
		{ "", "e0 a|", "invalid" },
		{ "", "f01 a|xe0 |", "invalid" },
		{ "", "d1 a|xe0 |e0 |", "invalid" },
		{ "", "f4294967297 a|xe0 |", "invalid" },
		{ "", "l0 a|e0 |", "later release" },
		{ "", "p0 a|e0 |", "invalid" },
		{ PART, "e0 |", "invalid" },
		{ PART "1\n", "p0 a|e0 |", "no index" },
	};

	EACH_ROW (i, rows)
		expect(rows[i][0], rows[i][1], rows[i][2]);
}

/* Checks files below nested folders. All names have that length. */
static void expect_tree(int folders, int files, int length, const char *word)
{
	struct buf b = { 0 };

	for (int i = 0; i < folders + files; i++)
		buf_fmt(&b, "%c0 %0*d|", i < folders ? 'd' : 'f', length, i);
	for (int i = 0; i <= folders; i++)
		buf_str(&b, "e0 |");
	expect("", buf_text(&b), word);
	buf_free(&b);
}

TEST(the_limits_are_those_of_the_manual)
{
	expect_tree(99, 1, 3, "good");
	expect_tree(100, 0, 3, "100 levels");
	expect_tree(11, 1, 255, "good");
	expect_tree(12, 1, 236, "3,072 bytes");
	expect_tree(0, 1, 256, "255 bytes");
	expect_tree(1, 999999, 7, "good");
	expect_tree(1, 1000000, 7, "1,000,000 entries");
}

TEST(a_changed_or_shortened_list_is_no_index)
{
	struct mirror_index x;
	struct buf b = { 0 };

	mirror_add_head(&b, bytes(PART PART));
	assert_int_equal(mirror_entries_offset((struct bytes){
				 (void *)b.data, MIRROR_HEAD_MAX }),
			 b.len);
	for (size_t i = 0; i < b.len; i++) {
		assert_false(
			mirror_open((struct bytes){ (void *)b.data, i }, &x));
		b.data[i] ^= 1;
		assert_false(mirror_open(bytes_of(&b), &x));
		b.data[i] ^= 1;
	}
	assert_true(mirror_open(bytes_of(&b), &x));
	buf_free(&b);
}

TEST(only_keys_of_the_exact_shape_are_parts)
{
	static const char *const others[] = {
		"file~m/@part/notes.txt",
		"file~m/@part/-" HEX "-0",
		"file~m/@part/a-" HEX "-10",
		"file~m/@part/a-" HEX "0-0",
		"file~m/@part/a.b-" HEX "-0",
		"file~m/part/a-" HEX "-0",
		"file~m/@part/a-0123-0",
		"",
		"file~m/@part/" HEX "123456789-" HEX "-0",
	};

	assert_int_equal(
		mirror_folder_key_length(text_of("file~m/@part/A_1-" HEX "-1")),
		6);
	EACH_ROW (i, others)
		assert_int_equal(mirror_folder_key_length(text_of(others[i])),
				 0);
}
