#include "base/buf.h"

#include "base/array.h"
#include "base/utf8.h"
#include "test.h"

static void assert_holds(struct buf *b, const char *text)
{
	assert_false(b->failed);
	assert_string_equal(buf_text(b), text);
	assert_int_equal(b->len, strlen(text));
	buf_reset(b);
}

TEST(joins_what_is_added_and_drops_it_from_the_front)
{
	struct buf b = { 0 };

	buf_add(&b, "a\0b", 3);
	buf_add(&b, NULL, 0);
	buf_char(&b, 'c');
	buf_str(&b, "de");
	buf_str(&b, "");
	assert_int_equal(b.len, 6);
	assert_memory_equal(b.data, "a\0bcde", 6);
	buf_drop(&b, 0);
	buf_drop(&b, 3);
	assert_string_equal(buf_text(&b), "cde");
	buf_drop(&b, 3);
	assert_holds(&b, "");
	buf_free(&b);
	assert_null(b.data);
	assert_int_equal(b.cap, 0);
}

TEST(stays_failed_until_it_is_reset_and_keeps_its_memory)
{
	struct buf b = { 0 };
	const char *data;

	assert_true(buf_reserve(&b, 5000));
	assert_true(b.cap >= 5000);
	data = b.data;
	buf_str(&b, "kept");
	b.failed = true;
	buf_str(&b, "lost");
	buf_char(&b, 'l');
	buf_fmt(&b, "%d", 1);
	buf_json(&b, "x", 1);
	assert_false(buf_reserve(&b, 1));
	assert_null(buf_text(&b));
	assert_int_equal(b.len, 4);
	buf_reset(&b);
	buf_str(&b, "again");
	assert_ptr_equal(b.data, data);
	assert_holds(&b, "again");
	buf_free(&b);
}

TEST(prints_and_reads_numbers)
{
	static const uint64_t numbers[] = { 0, 9, 10, 65535, UINT64_MAX };
	static const char *const others[] = { "", "-1", "1 ", "65536",
					      "18446744073709551616" };
	struct buf b = { 0 };
	uint64_t v = 7;

	for (size_t i = 0; i < COUNT_OF(numbers); i++) {
		char text[32];

		sprintf(text, "%llu", (unsigned long long)numbers[i]);
		assert_true(decimal_read(text, strlen(text), numbers[i], &v));
		assert_true(v == numbers[i]);
		assert_true(
			numbers[i] == 0 ||
			!decimal_read(text, strlen(text), numbers[i] - 1, &v));
		buf_u64(&b, numbers[i]);
		assert_holds(&b, text);
	}
	for (size_t i = 0; i < COUNT_OF(others); i++)
		assert_false(
			decimal_read(others[i], strlen(others[i]), 65535, &v));
	assert_false(decimal_read(others[4], 20, UINT64_MAX, &v));
	assert_true(v == UINT64_MAX);
	buf_free(&b);
}

TEST(formats_text_longer_than_its_room)
{
	char text[1000];

	for (size_t n = 100; n < sizeof text; n++) {
		struct buf b = { 0 };

		memset(text, 'x', n);
		text[n] = '\0';
		buf_fmt(&b, "%s", text);
		buf_fmt(&b, "%c%d", '!', 7);
		assert_int_equal(b.len, n + 2);
		assert_memory_equal(b.data, text, n);
		assert_memory_equal(b.data + n, "!7", 2);
		buf_free(&b);
	}
}

/* -- JSON. -- */

/* What that byte is in a JSON string. */
static const char *escaped(int c)
{
	static const char letters[] = "\"\"\\\\\bb\ff\nn\rr\tt";
	static char text[8];

	for (size_t i = 0; i < sizeof letters - 1; i += 2)
		if (c == letters[i]) {
			sprintf(text, "\\%c", letters[i + 1]);
			return text;
		}
	sprintf(text, c < 0x20 ? "\\u%04x" : "%c", c);
	return text;
}

/* Longer than a few words, with something to escape at every place; into
 * memory that has no byte to spare. */
static void assert_escapes(int c, size_t at, size_t n)
{
	char text[100], expected[120];
	size_t size = n + 1 + strlen(escaped(c));
	char *out = malloc(size);
	struct buf b = { 0 };

	memset(text, 'x', n);
	text[at] = (char)c;
	sprintf(expected, "\"%.*s%s%.*s\"", (int)at, text, escaped(c),
		(int)(n - at - 1), text + at + 1);
	assert_int_equal(json_size(text, n), size);
	assert_int_equal(json_write(out, text, n), size);
	assert_memory_equal(out, expected, size);
	buf_json(&b, text, n);
	assert_holds(&b, expected);
	buf_free(&b);
	free(out);
}

TEST(escapes_what_json_wants_escaped)
{
	for (int c = 0; c < 256; c++)
		assert_escapes(c, (size_t)c % 64, 70);
	for (size_t n = 1; n < 100; n++)
		for (size_t at = 0; at < n; at++)
			assert_escapes("\n\x1f\""[(n + at) % 3], at, n);
	assert_int_equal(json_size("", 0), 2);
}

/* -- For a terminal. -- */

TEST(makes_bytes_harmless_for_a_terminal)
{
	static const struct {
		const char *bytes;
		size_t n;
		const char *text;
	} t[] = {
		{ "plain", 5, "plain" },
		{ "\x1b[2J", 4, "\\x1b[2J" },
		{ "a\nb\r\t", 5, "a\\nb\\r\\t" },
		{ "\0\x7f", 2, "\\x00\\x7f" },
		{ "\xc2\x9b", 2, "\\xc2\\x9b" }, /* C1: CSI in one character */
		{ "\xc2\xa0\xc3\xa4", 4, "\xc2\xa0\xc3\xa4" },
		{ "\xff\xc3(", 3, "\\xff\\xc3(" },
		{ "\xed\xa0\x80", 3, "\\xed\\xa0\\x80" },
		{ "\xe2\x82", 2, "\\xe2\\x82" },
		/* What makes one line look like two, or like another one. */
		{ "\xe2\x80\xa7\xe2\x80\xa8", 6,
		  "\xe2\x80\xa7\\xe2\\x80\\xa8" },
		{ "\xe2\x80\xae\xe2\x80\xaf", 6,
		  "\\xe2\\x80\\xae\xe2\x80\xaf" },
		{ "\xe2\x81\xa5\xe2\x81\xa6", 6,
		  "\xe2\x81\xa5\\xe2\\x81\\xa6" },
		{ "\xe2\x81\xa9\xe3\x80\xa8", 6,
		  "\\xe2\\x81\\xa9\xe3\x80\xa8" },
	};
	struct buf b = { 0 };

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		char *copy = exact_copy(t[i].bytes, t[i].n);

		buf_visible(&b, copy, t[i].n);
		free(copy);
		assert_holds(&b, t[i].text);
	}
	buf_free(&b);
}

TEST(makes_every_pair_of_bytes_harmless)
{
	struct buf b = { 0 };

	for (unsigned v = 0; v < 0x10000; v++) {
		char pair[2] = { (char)(v >> 8), (char)v };

		buf_reset(&b);
		buf_visible(&b, pair, 2);
		assert_true(utf8_valid(b.data, b.len));
		for (size_t i = 0; i < b.len; i++)
			assert_true((unsigned char)b.data[i] >= 0x20 &&
				    b.data[i] != 0x7f);
	}
	buf_free(&b);
}

/* Nothing follows `pair`, so AddressSanitizer sees a read past its end. */
TEST(printable_bytes_are_those_that_are_shown_unchanged)
{
	struct buf b = { 0 };

	for (unsigned v = 0; v < 0x10000; v++) {
		char pair[2] = { (char)(v >> 8), (char)v };

		buf_reset(&b);
		buf_visible(&b, pair, 2);
		assert_int_equal(is_printable(pair, 2), b.len == 2);
	}
	buf_free(&b);
}

TEST(json_is_one_line_for_every_reader)
{
	static const char *const t[][2] = {
		{ "\xc2\x80\xc2\x85\xc2\x9f", "\\u0080\\u0085\\u009f" },
		{ "x\xe2\x80\xa8\n\xe2\x80\xa9y", "x\\u2028\\n\\u2029y" },
		{ "\xc2\xa0\xc3\x85", "\xc2\xa0\xc3\x85" },
		{ "\xe2\x80\xa7\xe2\x81\xa8", "\xe2\x80\xa7\xe2\x81\xa8" },
	};
	char expected[64];

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		struct buf b = { 0 };

		buf_str(&b, "\xc2\x85"); /* earlier text stays as it is */
		buf_json(&b, t[i][0], strlen(t[i][0]));
		snprintf(expected, sizeof expected, "\xc2\x85\"%s\"", t[i][1]);
		assert_holds(&b, expected);
		buf_free(&b);
	}
}

TEST(json_can_be_rewritten_as_ascii)
{
	struct buf b = { 0 };

	buf_str(&b, "\"a\xc3\xbc\xe2\x82\xac-\xf0\x9f\x8d\xb5\"\n");
	buf_escape_non_ascii(&b);
	assert_holds(&b, "\"a\\u00fc\\u20ac-\\ud83c\\udf75\"\n");
	buf_free(&b);
}

TEST(a_character_is_escaped_after_any_amount_of_ascii)
{
	for (int n = 0; n < 80; n++) {
		SCOPED_BUF b = {}, want = {};

		buf_fmt(&b, "%*s\xc3\xbc%*s", n, "", n, "");
		buf_fmt(&want, "%*s\\u00fc%*s", n, "", n, "");
		buf_escape_non_ascii(&b);
		assert_holds(&b, buf_text(&want));
	}
}

TEST(room_that_no_size_can_hold_is_refused)
{
	SCOPED_BUF b = {};
	uint64_t *v = nullptr;
	size_t cap = 0, wraps_to_one_item = SIZE_MAX / sizeof *v + 2;

	buf_str(&b, "kept");
	assert_false(buf_reserve(&b, SIZE_MAX - 1));
	assert_memory_equal(b.data, "kept", 4);
	assert_false(ARRAY_RESIZE(v, cap, wraps_to_one_item));
	assert_int_equal(cap, 0);
}
