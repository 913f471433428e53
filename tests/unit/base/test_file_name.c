/* Names of files in keys. */
#include "base/file_name.h"

#include "test.h"

static char key[TOPIC_MAX + 1], name[TOPIC_MAX + 1];

TEST(the_encoding_is_fixed)
{
	const char *rows[][2] = {
		{ "file~a b", "file~a+=20=b" },
		{ "file~.a..b.", "file~+=2E=a.+=2E=b+=2E=" },
		{ "file~\xc3\xba+=", "file~+=C3BA2B==" },
		{ "file~*.a >", "file~*.a+=20>" },
		{ "file~a/../b", "file~a/../b" },
		{ "file~./b", "file~./b" },
		{ "a b", "a b" },
	};

	EACH_ROW (i, rows)
		assert_string_equal(file_key_encode(rows[i][0], key),
				    rows[i][1]);
}

TEST(a_valid_key_stays_and_every_other_name_comes_back)
{
	for (int i = 0; i < 1 << 18; i++) {
		char text[16] = FILE_PREFIX;
		const char *k;

		for (int n = 0; n < 6; n++)
			text[5 + n] = "+=20. \xff"[i >> 3 * n & 7];
		k = file_key_encode(text, key);
		if (topic_key_fault(text, strlen(text)) == NULL ||
		    strstr("..", text + 5) != NULL) {
			assert_ptr_equal(k, text);
			continue;
		}
		assert_null(topic_key_fault(k, strlen(k)));
		assert_string_equal(file_key_name(k, strlen(k), name),
				    text + 5);
	}
}

TEST(other_spellings_are_not_decoded)
{
	const char *keys[] = { "file~+=2E2E=/a", "file~a+=202F=b",
			       "file~a+=00=",    "file~+=41=",
			       "file~+=20",      "file~+=2",
			       "file~+=" };

	EACH_ROW (i, keys)
		assert_string_equal(
			file_key_name(keys[i], strlen(keys[i]), name),
			keys[i] + 5);
}

TEST(a_long_name_is_never_cut)
{
	char text[400] = "file~ ";

	for (size_t n = 7; n < sizeof text; n++) {
		text[n - 1] = 'a';
		assert_int_equal(strlen(file_key_encode(text, key)),
				 n + 4 <= TOPIC_MAX ? n + 4 : n);
	}
}
