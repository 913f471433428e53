#include "base/word.h"

#include "test.h"

/* What the word says of each of its bytes, compared with the bytes. */
static void assert_judges(const unsigned char *p)
{
	uint64_t w = word_load(p), other = word_not_digits(w);
	size_t digits = 0;

	for (size_t i = 0; i < WORD_BYTES; i++) {
		bool escape = p[i] < 0x20 || p[i] == '"' || p[i] == '\\';

		assert_int_equal(word_to_escape(w) >> 8 * i & 0xff,
				 escape ? 0x80 : 0);
		assert_int_equal(word_beyond_ascii(w) >> 8 * i & 0xff,
				 p[i] >= 0x80 ? 0x80 : 0);
	}
	while (digits < WORD_BYTES && p[digits] >= '0' && p[digits] <= '9')
		digits++;
	assert_int_equal(other != 0, digits < WORD_BYTES);
	if (other != 0)
		assert_int_equal(word_first(other), digits);
}

TEST(knows_every_byte_in_any_company)
{
	static const unsigned char around[] = { 0,    1,    0x1f, 0x20, '"',
						'#',  '/',  '0',  '9',  ':',
						'\\', 0x7f, 0x80, 0xa2, 0xff };
	unsigned char p[WORD_BYTES];

	for (size_t i = 0; i < COUNT_OF(around); i++)
		for (size_t k = 0; k < COUNT_OF(around); k++)
			for (size_t at = 0; at < WORD_BYTES; at++)
				for (int c = 0; c < 256; c++) {
					memset(p, around[i], sizeof p);
					memset(p, around[k], at);
					p[at] = (unsigned char)c;
					assert_judges(p);
				}
}
