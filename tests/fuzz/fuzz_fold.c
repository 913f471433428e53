/* Folded records. The input describes plain bytes, mixed with pieces of frames.
 * Cut into records anywhere, they must unfold unchanged. The input itself is
 * also unfolded as a neighbor's record: that may fail, and must keep to its
 * room. */
#include "fuzz.h"

#include "base/buf.h"
#include "wire/codec_message.h"
#include "wire/fold.h"

#include <sys/param.h>

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	return 0;
}

static void add_piece(struct buf *text, struct tape *in)
{
	size_t n = take(in, 256);
	const uint8_t *bytes;

	switch (take(in, 5)) {
	case 0:
		buf_fmt(text,
			"8 bytes " MESSAGE_OPENING "10.0.0.%zu:4000\","
			"\"incarnation\":7,\"seq\":%u,\"time\":5,\"data\":\"",
			n, take(in, 256));
		break;
	case 1:
		buf_str(text, ",\"records\":\"");
		break;
	case 2:
		for (size_t i = 0; i < n * n / 2; i++)
			buf_char(text, "Az9+/"[i % 5]);
		break;
	case 3:
		buf_str(text, &"==\"}"[n % 4]);
		break;
	default:
		bytes = take_bytes(in, n, &n);
		buf_add(text, bytes, n);
	}
}

/* Each buffer has its exact size, so that a sanitizer sees any overrun. */
static void round_trip(const char *text, size_t n, bool *in_records)
{
	uint8_t *plain = exact_copy(text, n), *folded = exact_copy(text, n - 1);
	uint8_t *out = calloc(1, n);
	size_t size = fold_record(plain, n, folded, in_records);

	assert_true(size < n);
	if (size > 0) {
		assert_int_equal(unfold_record(folded, size, out, n - 1), 0);
		assert_int_equal(unfold_record(folded, size, out, n), n);
		assert_memory_equal(out, plain, n);
	}
	free(out);
	free(folded);
	free(plain);
}

/* Content that fits must also fit a buffer of exactly its size. */
static void unfold_hostile(const uint8_t *data, size_t n)
{
	static uint8_t roomy[FOLD_INPUT_MAX];
	uint8_t *record = exact_copy(data, n), *exact;
	size_t size;

	if (n > 0)
		record[0] = FOLD_MARK;
	size = unfold_record(record, n, roomy, sizeof roomy);
	assert_true(size <= sizeof roomy);
	if (size > 0) {
		exact = calloc(1, size);
		assert_int_equal(unfold_record(record, n, exact, size), size);
		assert_memory_equal(exact, roomy, size);
		free(exact);
	}
	free(record);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct tape in = { data, size };
	size_t first = 1 + take(&in, 256), n;
	bool in_records = take(&in, 2) == 1;
	struct buf text = { 0 };

	unfold_hostile(data, size);
	while (in.n > 0 && text.len < (size_t)2 * FOLD_INPUT_MAX)
		add_piece(&text, &in);
	for (size_t at = 0; at < text.len; at += n) {
		n = MIN(text.len - at, at == 0 ? first : FOLD_INPUT_MAX);
		round_trip(text.data + at, n, &in_records);
	}
	buf_free(&text);
	return 0;
}
