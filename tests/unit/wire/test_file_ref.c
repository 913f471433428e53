/* References to the content of files. */
#include "wire/file_ref.h"

#include "test.h"

#define TAIL "123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define ID "0" TAIL

TEST(a_reference_has_one_spelling)
{
	const char *good[] = { "0 " ID, "10 " ID, "8589934592 " ID };
	const char *bad[] = {
		"",         (ID),        " " ID,          "01 " ID,
		"-1 " ID,   "1  " ID,    "1_" ID,         "1 " TAIL,
		"1 A" TAIL, "1 " ID " ", "8589934593 " ID
	};
	struct file_ref r;

	EACH_ROW (i, good) {
		assert_true(file_ref_parse(good[i], strlen(good[i]), &r));
		assert_string_equal(file_ref_text(&r).s, good[i]);
	}
	EACH_ROW (i, bad)
		assert_false(file_ref_parse(bad[i], strlen(bad[i]), &r));
}

TEST(only_the_last_piece_is_short)
{
	assert_int_equal(file_piece_count(0), 0);
	assert_int_equal(file_piece_count(PIECE_BYTES), 1);
	assert_int_equal(file_piece_size(PIECE_BYTES + 1, 1), 1);
	assert_int_equal(file_piece_size(FILE_BYTES_MAX, 0), PIECE_BYTES);
	assert_int_equal(file_piece_list_bytes(FILE_BYTES_MAX), 1 << 20);
}
