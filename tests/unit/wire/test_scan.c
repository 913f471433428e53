#include "scan_object.h"

#include "base/buf.h"
#include "base/rng.h"
#include "base/utf8.h"
#include "texts.h"

#include <cjson/cJSON.h>

static enum err scan(const void *bytes, size_t n, const char **why)
{
	void *copy = exact_copy(bytes, n);
	enum err e = scan_object(copy, n, why);

	free(copy);
	return e;
}

static void assert_scan(const char *text, enum err expected)
{
	const char *why = NULL;

	if (scan(text, strlen(text), &why) != expected)
		fail_msg("%s: %s", text, why != NULL ? why : "accepted");
	assert_int_equal(why != NULL, expected != ERR_OK);
}

/* What the scan accepts, cJSON must be able to read: otherwise a stranger's
 * bytes would look like a lack of memory. */
static bool cjson_reads(const void *bytes, size_t n)
{
	char *copy = exact_copy(bytes, n);
	cJSON *tree = cJSON_ParseWithLength(copy, n);
	bool ok = cJSON_IsObject(tree);

	cJSON_Delete(tree);
	free(copy);
	return ok;
}

#define TWENTY_DIGITS "12345678901234567890"

/* Texts stand in lists, with a | between two of them. */
static const char *const good_values[] = {
	"0|-0|-1|10|1.5|0.0|1e5|1E+5|1e-5|0e0|1.25e09|9007199254740993",
	"1e400", /* proper JSON; whether it is in range is not ours */
	"1234567890" TWENTY_DIGITS TWENTY_DIGITS "1234567890123",
	"[]|[ ]|[{},[],'',0,true,false,null]| [ 1 , 2 ] |{ }|{'a':1}",
	"''|'\\\"\\\\\\/\\b\\f\\n\\r\\t'|'\\u0001\\u00e4\\u00E4\\uffff'|'\x7f'",
	"'\\ud83d\\ude00'|'\\uD800\\uDC00\\uDBFF\\uDFFF'|'\\\\u0000'",
	"'\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80'|'12345678'|'123456789'",
};
static const char *const good_objects[] = {
	"{}| \t\r\n{ \t\r\n} \t\r\n| { 'a' : 1 , 'b' : 2 } |{'':1}",
	"{'a':1,'A':2,'b':{'a':1},'c':[{'a':1},{'a':1}]}",
	"{'a':1,'\\u00e1':2,'\xc3\xa9':3}|{'ab':1,'a':2,'abc':3}",
	"{'\xc3\xa9':1,'\xd3\xa9':2,'\\u03e9':3}|{'\\\\u0061':1,'a':2}",
};
static const char *const bad_values[] = {
	"|,1|1,|1,,'b':2|1 'b':2|1;'b':2|[1|[1,]|[,1]|[,]|[1 2]|[1}|1]",
	"\v1|\f1|\xc2\xa0''", /* a no-break space is no space */
	"True|tru|truee|nul|NULL|fals|undefined|NaN|Infinity|-Infinity",
	"01|00|-01|0123456789|1.|.5|-.5|1.e5|1e|1e+|1e-|1e5.5|1.5.5|+1|-|--1",
	"- 1|0x10|1_000|1f|1234567890" TWENTY_DIGITS TWENTY_DIGITS
	"12345678901234",
	"'|'\\|'\\'|'\n'|'\t'|'\x01'|'\x1f'|'12345678\x1f'",
	"'\\x41'|'\\a'|'\\0'|'\\U0041'|'\\u'|'\\u004'|'\\u004g'|'\\u 041'",
	"'\\u-041'|'\\u+041'|'\\u0000'|'x\\u0000y'",
	"'\\ud800'|'\\udbff'|'\\udc00'|'\\udfff'|'\\ud83d\\u0041'",
	"'\\ud83dxude00'|'\\ud83d\\nde00'|'\\ud83d\\ud83d'|'\\ude00\\ud83d'",
	"'\\ud83d \\ude00'|'\\ud83d|'\\ud83d\\|'\\ud83d\\ude0",
	"'\x80'|'\xc3'|'\xe2\x82'|'\xed\xa0\x80'|'\xff'|'12345678\xff'",
	"{'a':1,'a':2}|[1,{'a':1,'a':2}]",
};
static const char *const bad_objects[] = {
	"| |1|'a'|[]|null|[{}]|\xef\xbb\xbf{}|{|}|{{}}|{}}|{}{}|{} x|{},|{}//",
	"/**/{}|{'a'}|{'a',1}|{'a' 1}|{:1}|{1:1}|{a:1}|{null:1}|{,'a':1}",
	"{'\x01':1}|{'ty\\u0000pe':1}|{'\xff':1}|{\xff}",
	/* a key twice */
	"{'':1,'':2}|{'a':1,'b':2,'a':1}|{'a':{'a':{}},'b':1,'a':1}",
	"{'a':1,'\\u0061':2}|{'\\u0061':1,'a':2}|{'\\u006a':1,'\\u006A':2}",
	"{'\\n':1,'\\u000a':2}|{'\\/':1,'/':2}|{'\\\\':1,'\\u005c':2}",
	"{'\\\"':1,'\\u0022':2}|{'\xdf\xbf':1,'\\u07ff':2}",
	"{'\xe2\x82\xac':1,'\\u20aC':2}|{'\xef\xbf\xbf':1,'\\uffff':2}",
	"{'\xf4\x8f\xbf\xbf':1,'\\udbff\\udfff':2}",
};

struct texts {
	char v[150][100];
	size_t n;
};
static struct texts good, bad;

/* What is in these lists; format is what stands around each. */
static void add(struct texts *t, const char *const *lists, size_t n,
		const char *format)
{
	for (size_t i = 0; i < n; i++) {
		const char *rest = json(lists[i]), *one;

		while ((one = next_text(&rest)) != NULL) {
			assert_true(t->n < COUNT_OF(t->v));
			snprintf(t->v[t->n++], sizeof t->v[0], format, one);
		}
	}
}

static int add_all(void **state)
{
	(void)state;
	add(&good, good_values, COUNT_OF(good_values), "{\"a\":%s}");
	add(&good, good_objects, COUNT_OF(good_objects), "%s");
	add(&bad, bad_values, COUNT_OF(bad_values), "{\"a\":%s}");
	add(&bad, bad_objects, COUNT_OF(bad_objects), "%s");
	return 0;
}

TEST_GROUP(add_all, NULL);

TEST(accepts_what_rfc_8259_calls_an_object)
{
	for (size_t i = 0; i < good.n; i++) {
		size_t end = (size_t)(strrchr(good.v[i], '}') - good.v[i]);

		assert_scan(good.v[i], ERR_OK);
		assert_true(cjson_reads(good.v[i], strlen(good.v[i])));
		for (size_t n = 0; n <= end; n++)
			assert_int_equal(scan(good.v[i], n, NULL), ERR_SYNTAX);
	}
}

TEST(refuses_everything_else_and_says_why)
{
	const char *why = NULL;

	for (size_t i = 0; i < bad.n; i++)
		assert_scan(bad.v[i], ERR_SYNTAX);
	assert_scan("{'a':1}", ERR_SYNTAX);
	assert_int_equal(scan("{\"a\":1,\"a\":2}", 13, &why), ERR_SYNTAX);
	assert_string_equal(why, "duplicate key in an object");
}

TEST(refuses_a_nul_byte_anywhere)
{
	const char *text = json("{ 'a' : [ 'x\\n' , 1 ] , 'b' : true } ");
	size_t n = strlen(text);
	char changed[64];

	assert_scan(text, ERR_OK);
	for (size_t i = 0; i <= n; i++) {
		memcpy(changed, text, i);
		changed[i] = '\0';
		memcpy(changed + i + 1, text + i, n - i);
		assert_int_equal(scan(changed, n + 1, NULL), ERR_SYNTAX);
	}
}

/* The scan looks at several bytes at once. */
TEST(knows_every_byte_at_every_place_of_a_text)
{
	for (size_t at = 0; at < 24; at++)
		for (int c = 0; c < 256; c++) {
			char text[] = "{\"a\":\"~~~~~~~~~~~~~~~~~~~~~~~~\"}";
			bool plain =
				c >= 0x20 && c < 0x80 && c != '"' && c != '\\';

			text[6 + at] = (char)c;
			assert_int_equal(scan(text, sizeof text - 1, NULL),
					 plain ? ERR_OK : ERR_SYNTAX);
		}
}

/* -- Limits. -- */

/* {"a":...} with so many times `open`, then 1, then so many times `close`. */
static void assert_nested(const char *open, const char *close, int times,
			  const char *expected)
{
	struct buf b = { 0 };
	const char *why = NULL;

	buf_str(&b, "{\"a\":");
	for (int i = 0; i < times; i++)
		buf_str(&b, open);
	buf_str(&b, "1");
	for (int i = 0; i < times; i++)
		buf_str(&b, close);
	buf_str(&b, "}");
	assert_int_equal(scan(b.data, b.len, &why),
			 expected == NULL ? ERR_OK : ERR_SYNTAX);
	if (expected != NULL)
		assert_string_equal(why, expected);
	buf_free(&b);
}

TEST(goes_eight_deep_and_no_deeper)
{
	static const int too_many[] = { SCAN_DEPTH_MAX, 1000, 100000 };

	assert_nested("[", "]", SCAN_DEPTH_MAX - 1, NULL);
	assert_nested("{\"a\":", "}", SCAN_DEPTH_MAX - 1, NULL);
	for (size_t i = 0; i < COUNT_OF(too_many); i++) {
		assert_nested("[", "]", too_many[i], "nested too deeply");
		assert_nested("{\"a\":", "}", too_many[i], "nested too deeply");
	}
	/* It comes back up. */
	assert_scan(json("{'a':[[[[[[[]]]]]]],'b':[[[[[[[]]]]]]],"
			 "'c':{'d':[[[[[[]]]]]]}}"),
		    ERR_OK);
}

TEST(counts_values_of_every_kind)
{
	static const char *const kinds[] = { "1",    "\"\"", "[]",
					     "true", "null", "{}" };

	for (size_t i = 0; i < COUNT_OF(kinds); i++) {
		struct buf b = { 0 };
		const char *why = NULL;

		/* The object and the array are values, too. */
		buf_fmt(&b, "{\"a\":[%s", kinds[i]);
		for (int n = 3; n < SCAN_VALUES_MAX; n++)
			buf_fmt(&b, ",%s", kinds[i]);
		buf_str(&b, "]}");
		assert_int_equal(scan(b.data, b.len, NULL), ERR_OK);
		assert_true(cjson_reads(b.data, b.len));
		b.len -= 2;
		buf_fmt(&b, ",%s]}", kinds[i]);
		assert_int_equal(scan(b.data, b.len, &why), ERR_SYNTAX);
		assert_string_equal(why, "too many values");
		buf_free(&b);
	}
}

static const char *keys(int n, const char *last)
{
	static char text[2000];
	size_t len = 0;

	for (int i = 0; i < n; i++)
		len += (size_t)sprintf(text + len, "%c\"k%d\":1",
				       i > 0 ? ',' : '{', i);
	sprintf(text + len, "%s}", last);
	return text;
}

TEST(counts_the_keys_of_one_object)
{
	char inner[1000], text[2100];
	const char *why = NULL;

	assert_scan(keys(SCAN_KEYS_MAX, ""), ERR_OK);
	/* The last key is compared with the first. */
	assert_scan(keys(SCAN_KEYS_MAX - 1, ",\"k0\":1"), ERR_SYNTAX);
	assert_int_equal(scan(keys(SCAN_KEYS_MAX + 1, ""),
			      strlen(keys(SCAN_KEYS_MAX + 1, "")), &why),
			 ERR_SYNTAX);
	assert_string_equal(why, "too many keys in one object");
	/* The limit is of one object. */
	strcpy(inner, keys(SCAN_KEYS_MAX, ""));
	sprintf(text, "{\"a\":%s,\"b\":%s}", inner, inner);
	assert_scan(text, ERR_OK);
}

TEST(refuses_numbers_that_cjson_would_cut)
{
	for (int digits = 1; digits <= 300; digits++) {
		char text[400];
		bool fits = digits <= SCAN_NUMBER_MAX;

		sprintf(text, "{\"a\":%0*d}", digits, 7);
		text[5] = '7';
		assert_scan(text, fits ? ERR_OK : ERR_SYNTAX);
		assert_true(!fits || cjson_reads(text, strlen(text)));
	}
}

/* Keys of every length, a letter of the second written as an escape: found.
 * With one letter changed: not. */
TEST(finds_a_key_again_however_it_is_written)
{
	for (int n = 1; n < 40; n++)
		for (int at = 0; at < n; at++) {
			char key[41] = "", text[200];

			for (int i = 0; i < n; i++)
				key[i] = (char)('a' + i % 26);
			for (int change = 0; change < 2; change++) {
				sprintf(text, "{\"%s\":1,\"%.*s\\u%04x%s\":2}",
					key, at, key,
					(unsigned)(key[at] ^ change),
					key + at + 1);
				assert_scan(text, change ? ERR_OK : ERR_SYNTAX);
			}
			sprintf(text, "{\"%s\":1,\"%s\":2}", key, key);
			assert_scan(text, ERR_SYNTAX);
		}
}

/* Code points of more than a byte, across the words of a hash. */
TEST(finds_a_key_again_behind_what_is_not_ascii)
{
	static const char a[] = "abcdefghijklmnopqrst";
	char text[200];

	for (int n = 0; n < 20; n++)
		for (int more = 0; more < 20; more++) {
			sprintf(text,
				"{\"%.*s\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80%.*"
				"s\":1,"
				"\"%.*s\\u00e4\\u20ac\\ud83d\\ude00%.*s\":2}",
				n, a, more, a, n, a, more, a);
			assert_scan(text, ERR_SYNTAX);
		}
}
