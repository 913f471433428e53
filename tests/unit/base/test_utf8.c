#include "base/utf8.h"

#include "texts.h"

/* Texts without a NUL, with a | between two of them. */
static const char good[] =
	"|plain ASCII, longer than a word|\x7f|\xc2\x80|\xdf\xbf|\xe0\xa0\x80|"
	"\xed\x9f\xbf|\xee\x80\x80|" /* below and above the surrogates */
	"\xef\xbf\xbf|\xf0\x90\x80\x80|\xf4\x8f\xbf\xbf|"
	"1234567\xc3\xa4|" /* over the edge of a word */
	"\xce\xba\xe1\xbd\xb9\xcf\x83\xce\xbc\xce\xb5";

static const char bad[] =
	"\x80|\xbf|\xf5\x80\x80\x80|\xf8\x88\x80\x80\x80|\xfe|\xff|"
	/* longer than they have to be */
	"\xc0\x80|\xc0\xaf|\xc1\xbf|\xe0\x80\xaf|\xe0\x9f\xbf|\xf0\x80\x80\xaf|"
	"\xf0\x8f\xbf\xbf|"
	/* surrogates, and a pair of them; more than U+10FFFF */
	"\xed\xa0\x80|\xed\xbf\xbf|\xed\xa0\x80\xed\xb0\x80|\xf4\x90\x80\x80|"
	/* cut short, or with a wrong byte in each place */
	"\xc3|\xe2\x82|\xf0\x9f\x98|\xc3(|\xe2(\xa1|\xe2\x82(|\xf0(\x8c\xbc|"
	"\xf0\x90(\xbc|\xf0\x90\x8c(";

/* Each text among plain ones, at every offset. */
static void assert_valid(const char *texts, bool expected)
{
	char *one, text[160];

	while ((one = next_text(&texts)) != NULL)
		for (size_t k = 0; k < 1024; k++) {
			size_t before = k % 64, n = before + strlen(one);
			char *exact;

			memset(text, 'x', sizeof text);
			memcpy(text + before, one, strlen(one));
			n += k / 64;
			exact = exact_copy(text, n);
			if (utf8_valid(exact, n) != expected)
				fail_msg("%s at %zu", one, before);
			free(exact);
		}
}

TEST(knows_text_at_any_offset)
{
	assert_valid(good, true);
	assert_valid(bad, false);
	assert_true(utf8_valid("\0", 1));
}

/* The definition, without any table: code points to bytes. */
static size_t encode(uint32_t c, unsigned char *p)
{
	static const unsigned char first[] = { 0, 0, 0xc0, 0xe0, 0xf0 };
	size_t n = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;

	for (size_t i = n; --i > 0; c >>= 6)
		p[i] = (unsigned char)(0x80 | (c & 63));
	p[0] = (unsigned char)(first[n] | c);
	return n;
}

TEST(measures_every_code_point_and_no_surrogate)
{
	unsigned char p[4];

	for (uint32_t c = 0; c < 0x120000; c++) {
		size_t n = encode(c, p);
		bool exists = c <= 0x10ffff && (c < 0xd800 || c > 0xdfff);

		if (utf8_sequence(p, n) != (exists ? n : 0))
			fail_msg("U+%04X", c);
		if (n > 1 && utf8_sequence(p, n - 1) != 0)
			fail_msg("U+%04X cut short", c);
	}
	assert_int_equal(utf8_sequence(p, 0), 0);
}

TEST(accepts_as_many_sequences_as_there_are_code_points)
{
	int two = 0, three = 0;

	for (unsigned v = 0; v < 0x1000000; v++) {
		unsigned char p[3] = { (unsigned char)(v >> 16),
				       (unsigned char)(v >> 8),
				       (unsigned char)v };
		size_t n = utf8_sequence(p, 3);

		three += n == 3;
		two += n == 2 && p[2] == 0;
	}
	assert_int_equal(two, 0x800 - 0x80);
	assert_int_equal(three, 0x10000 - 0x800 - 0x800);
}
