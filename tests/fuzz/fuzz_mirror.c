/* The index of a folder. The input is read as a key, as a whole index, and as
 * the entries behind a correct head, whose digest a fuzzer could not guess. */
#include "fuzz.h"
#include "wire/mirror_index.h"
#include "wire/record.h"

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	return 0;
}

/* A valid index stays inside its root, and has only one spelling. */
static void check(struct mirror_index x)
{
	struct buf parts = { 0 }, entries = { 0 };
	struct mirror_index rest = x;
	const char *name;
	int depth = 1;

	if (mirror_validate_entries(x, &name) != NULL)
		return;
	for (struct mirror_entry e; mirror_next_entry(&rest, &e);) {
		assert_in_range(depth, 1, MIRROR_DEPTH_MAX);
		depth += (e.type == MIRROR_FOLDER) - (e.type == MIRROR_END);
		assert_int_equal(*e.name == '\0', e.type == MIRROR_END);
		assert_null(strchr(e.name, '/'));
		assert_string_not_equal(e.name, ".");
		assert_string_not_equal(e.name, "..");
		mirror_add_entry(&parts, &entries, &e);
	}
	assert_int_equal(depth, 0);
	assert_int_equal(parts.len, x.parts.n);
	assert_int_equal(entries.len, x.entries.n);
	assert_memory_equal(entries.data, x.entries.at, entries.len);
	buf_free(&parts);
	buf_free(&entries);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	size_t n = mirror_folder_key_length(
		(struct plain_text){ (void *)data, size });
	struct buf list = { 0 }, head = { 0 };
	struct bytes in = { data, size };
	struct mirror_index x;

	if (n > 0)
		assert_memory_equal(data + n, MIRROR_PARTS,
				    strlen(MIRROR_PARTS));
	if (mirror_open(in, &x)) {
		assert_int_equal(mirror_entries_offset(in), size - x.entries.n);
		check(x);
	}
	for (struct file_ref part = { 0 }; part.size < 3; part.size++) {
		buf_reset(&head);
		mirror_add_head(&head, bytes_of(&list));
		assert_true(mirror_open(bytes_of(&head), &x));
		check((struct mirror_index){ x.parts, in });
		buf_fmt(&list, "%s\n", file_ref_text(&part).s);
	}
	buf_free(&list);
	buf_free(&head);
	return 0;
}
