/* A list of reserved names. No text may open a name that a later line reserves,
 * or prove a key that it does not contain. */
#include "fuzz.h"
#include "wire/name_list.h"

#define KEY "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct name_list l = name_list_parse((const char *)data, size), longer;
	struct buf text = { 0 };

	if (name_list_check_reservation(&l, "office", KEY) == NAME_PROVEN) {
		assert_null(l.fault);
		assert_true(name_list_has_key(&l, KEY));
		assert_non_null(memmem(data, size, KEY, strlen(KEY)));
	}
	buf_add(&text, data, size);
	buf_str(&text, "\nOffice " KEY);
	longer = name_list_parse(text.data, text.len);
	assert_int_equal(name_list_check_reservation(&longer, "office", ""),
			 NAME_UNPROVEN);
	if (l.fault == NULL && text.len <= NAME_LIST_MAX) {
		assert_int_equal(longer.count, l.count + 1);
		assert_int_equal(
			name_list_check_reservation(&longer, "office", KEY),
			NAME_PROVEN);
	}
	name_list_free(&l);
	name_list_free(&longer);
	buf_free(&text);
	return 0;
}
