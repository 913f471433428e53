#include "base/crypto.h"

#include "texts.h"

TEST(hashes_as_python_does)
{
	/* hashlib.blake2b(text, digest_size=16) */
	static const char zeros[1000];
	static const struct {
		const char *bytes;
		size_t n;
		const char *hex;
	} t[] = {
		{ "", 0, "cae66941d9efbd404e4d88758ea67670" },
		{ "abc", 3, "cf4ab791c62b8d2b2109c90275287816" },
		{ zeros, sizeof zeros, "8c4f87abd07f9bf325b52dac4a399466" },
	};
	char hex[HASH_HEX + 1];

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		struct hash h = hash_of(t[i].bytes, t[i].n), back;

		hash_format(&h, hex);
		assert_string_equal(hex, t[i].hex);
		assert_true(hash_parse(hex, HASH_HEX, &back));
		assert_memory_equal(&back, &h, sizeof h);
	}
}

TEST(refuses_what_is_not_32_lower_case_digits)
{
	static const char *const texts[] = {
		"",
		"0123456789abcdef0123456789abcde",
		"0123456789abcdef0123456789abcdef0",
		"0123456789ABCDEF0123456789abcdef",
		"0123456789abcdef0123456789abcdeg",
		" 123456789abcdef0123456789abcdef",
		"0x23456789abcdef0123456789abcdef",
		"01:3456789abcdef0123456789abcde:",
	};
	struct hash h;

	for (size_t i = 0; i < COUNT_OF(texts); i++)
		if (hash_parse(texts[i], strlen(texts[i]), &h))
			fail_msg("%s was accepted", texts[i]);
	assert_false(hash_parse("0123456789abcdef\0"
				"123456789abcdef",
				HASH_HEX, &h));
}

TEST(tells_secrets_apart_by_every_byte)
{
	struct hash a, b;

	crypto_random(&a, sizeof a);
	crypto_random(&b, sizeof b);
	assert_false(crypto_equal(&a, &b));
	b = a;
	assert_true(crypto_equal(&a, &b));
	for (size_t i = 0; i < HASH_BYTES; i++) {
		b.b[i] ^= 0x80;
		assert_false(crypto_equal(&a, &b));
		b.b[i] ^= 0x80;
	}
}

/* -- Base64. -- */

/* Into a room that has no byte to spare. */
static enum err decode(const char *text, size_t cap, char *out, size_t *n)
{
	size_t len = strlen(text);
	char *copy = exact_copy(text, len);
	char *room = malloc(cap + (cap == 0));
	enum err e = base64_decode(copy, len, room, cap, n);

	if (e == ERR_OK)
		memcpy(out, room, *n);
	free(room);
	free(copy);
	return e;
}

TEST(turns_the_vectors_of_rfc_4648_both_ways)
{
	static const char *const t[][2] = {
		{ "", "" },
		{ "f", "Zg==" },
		{ "fo", "Zm8=" },
		{ "foo", "Zm9v" },
		{ "foob", "Zm9vYg==" },
		{ "fooba", "Zm9vYmE=" },
		{ "foobar", "Zm9vYmFy" },
		{ "\xfb\xff\xfe", "+//+" },
	};
	char out[16];
	size_t n;

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		size_t len = strlen(t[i][0]);

		assert_int_equal(base64_size(len), strlen(t[i][1]));
		base64_encode(t[i][0], len, out);
		assert_string_equal(out, t[i][1]);
		assert_int_equal(decode(t[i][1], len, out, &n), ERR_OK);
		assert_int_equal(n, len);
		assert_memory_equal(out, t[i][0], len);
		if (len > 0)
			assert_int_equal(decode(t[i][1], len - 1, out, &n),
					 ERR_TOO_LONG);
	}
}

TEST(refuses_malformed_base64)
{
	/* Zh== and Zm9= have bits that are no data. */
	static const char texts[] =
		"Z|Zg|Zg=|Zg===|=|==|====|Z===|Zm9v=|Zm9vZg|Zg==Zg==|Zm=v|Zh==|"
		"Zm9=|Zm9\n|Zm9v\n|Zm 9| "
		"Zm9v|Zm9-|Zm9_|Zm9*|Zg==\n|Zg=a|Zm9vZm9";
	const char *rest = texts, *text;
	char out[64];
	size_t n = 77;

	while ((text = next_text(&rest)) != NULL)
		if (decode(text, 48, out, &n) != ERR_SYNTAX)
			fail_msg("%s was not ERR_SYNTAX", text);
	assert_int_equal(n, 77);
}

/* libsodium 1.0.18 takes bytes above 0x7f for a '/'. */
TEST(takes_no_byte_for_another_one_in_base64)
{
	static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
				     "abcdefghijklmnopqrstuvwxyz0123456789+/";
	char out[8];
	size_t n;

	for (unsigned at = 0; at < 8; at++)
		for (int c = 1; c < 256; c++) {
			char text[] = "AAAAAAAA";
			bool right = strchr(digits, c) != NULL ||
				     (c == '=' && at == 7);

			text[at] = (char)c;
			assert_int_equal(decode(text, 6, out, &n),
					 right ? ERR_OK : ERR_SYNTAX);
		}
}
