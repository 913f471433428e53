/* The head of a notice. What is accepted must be exactly the text that its
 * serial and passes are written as. */
#include "fuzz.h"

#include "base/buf.h"
#include "wire/notice.h"

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	return crypto_init() == ERR_OK ? 0 : 1;
}

static void check(const char *text, const struct notice_head *h)
{
	char pass[KEY_TEXT + 1];
	struct buf b = { 0 };

	assert_in_range(h->pass_count, 1, NOTICE_PASSES_MAX);
	assert_true(h->serial > 0);
	buf_fmt(&b, NOTICE_HEADER "%llu\n", (unsigned long long)h->serial);
	for (size_t i = 0; i < h->pass_count; i++) {
		assert_non_null(notice_head_find_pass(h, &h->passes[i].id));
		base64_encode(h->passes[i].secret, KEY_BYTES, pass);
		buf_fmt(&b, "pass %s\n", pass);
	}
	assert_int_equal(b.len, h->bytes);
	assert_memory_equal(b.data, text, b.len);
	buf_free(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = calloc(1, size + 1);
	struct notice_head h;

	assert_non_null(text);
	if (size > 0)
		memcpy(text, data, size);
	if (notice_head_parse(text, &h))
		check(text, &h);
	else
		assert_true(h.passes == NULL && h.serial == 0);
	notice_head_free(&h);
	free(text);
	return 0;
}
