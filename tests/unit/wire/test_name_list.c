#include "wire/name_list.h"

#include "test.h"

#define A "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define B "aAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define C "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAE="
#define LONGEST \
	"123456789012345678901234567890123456789012345678901234567890123"
#define BYTES(text) text, sizeof(text) - 1

TEST(a_name_needs_a_key_of_its_own_lines)
{
	static const struct {
		const char *name, *key;
		enum name_claim claim;
	} rows[] = {
		{ "office", A, NAME_PROVEN },   { "OFFICE", A, NAME_PROVEN },
		{ "office", B, NAME_UNPROVEN }, { "office", "", NAME_UNPROVEN },
		{ "an", A, NAME_PROVEN },       { "an", B, NAME_PROVEN },
		{ "c0", A, NAME_OPEN },   /* it has the hash of "an" */
		{ "till", A, NAME_OPEN }, /* in the bucket of "till22" */
		{ "office", C, NAME_UNPROVEN }, { "offic", A, NAME_OPEN },
		{ "office2", A, NAME_OPEN },    { "", "", NAME_OPEN },
		{ LONGEST, B, NAME_PROVEN },
	};
	struct name_list l =
		name_list_parse(BYTES("an " A "\nOffice " A "\nan " B
				      "\ntill22 " A "\n" LONGEST " " B));

	EACH_ROW (i, rows)
		assert_int_equal(name_list_check_reservation(&l, rows[i].name,
							     rows[i].key),
				 rows[i].claim);
	name_list_free(&l);
}

TEST(blanks_comments_and_line_ends_do_not_matter)
{
	static const char *const texts[] = {
		"x " A,
		"\xef\xbb\xbfx\xc2\xa0" A "\r\n\r\n",
		"# y " B "\rx " A "; # \xff",
		";\xe2\x80\xa8\t x \t" A " #;",
		"#\xe2\x80\xa9x " A,
		"seedpeer-reserved-names 1\nx " A,
	};

	EACH_ROW (i, texts) {
		struct name_list l =
			name_list_parse(texts[i], strlen(texts[i]));

		assert_int_equal(name_list_check_reservation(&l, "x", A),
				 NAME_PROVEN);
		assert_int_equal(l.count, 1);
		assert_true(name_list_has_key(&l, A));
		assert_false(name_list_has_key(&l, B));
		assert_false(name_list_has_key(&l, ""));
		name_list_free(&l);
	}
}

TEST(a_fault_closes_all_names)
{
	static const struct {
		const char *text;
		size_t n;
		unsigned line;
		const char *fault;
	} rows[] = {
		{ NULL, 0, 0, "empty" },
		{ BYTES("\xef\xbb\xbf \r\n"), 0, "empty" },
		{ BYTES("\xff\xfex\0"), 0, "UTF-16" },
		{ BYTES("# ours\0\0\0"), 0, "not text" },
		{ BYTES("x " A "\r\n\ry\nz " A), 3, "NAME KEY" },
		{ BYTES("x " A " y"), 1, "only" },
		{ BYTES("x " A "A"), 1, "NAME KEY" },
		{ BYTES("x AAAA"), 1, "NAME KEY" },
		{ BYTES("x AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"), 1,
		  "NAME KEY" },
		{ BYTES("\"x\" " A), 1, "NAME KEY" },
		{ BYTES(LONGEST "4 " A), 1, "NAME KEY" },
		{ BYTES("seedpeer-reserved-names 0\nx " A), 1, "version" },
		{ BYTES("seedpeer-reserved-names 2\nx " A), 1, "version" },
	};

	EACH_ROW (i, rows) {
		struct name_list l = name_list_parse(rows[i].text, rows[i].n);

		assert_non_null(l.fault);
		assert_contains(l.fault, rows[i].fault);
		assert_int_equal(l.line, rows[i].line);
		assert_int_equal(name_list_check_reservation(&l, "x", A),
				 NAME_UNPROVEN);
		assert_int_equal(name_list_check_reservation(&l, "other", A),
				 NAME_UNPROVEN);
		name_list_free(&l);
	}
}

TEST(a_list_has_up_to_a_mebibyte)
{
	static char comment[(1 << 20) + 1];

	memset(comment, '#', sizeof comment);
	assert_null(name_list_parse(comment, sizeof comment - 1).fault);
	assert_non_null(name_list_parse(comment, sizeof comment).fault);
}
