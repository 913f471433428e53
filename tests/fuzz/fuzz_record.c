/* Compressed and shaped records. The input is a series of writes on a link or a
 * queue. Each must arrive unchanged, and no record may grow. The last record is
 * authentic, but its head or zstd frame is damaged: it may fail, and must keep
 * the limit of expansion.
 */
#include "fuzz.h"
#include "keyed_pair.h"

#include "base/big_endian.h"
#include "base/payload64.h"
#include "io/transport/packing.h"
#include "wire/record.h"

#include <sys/param.h>

#define HEAD_BYTES 4
#define OVERHEAD (HEAD_BYTES + TAG_BYTES)

static const enum channel_packing kinds[][2] = {
	{ PACKING_LINK, PACKING_LINK },
	{ PACKING_QUEUE_OUT, PACKING_QUEUE_IN },
	{ PACKING_LINK_SHAPES, PACKING_LINK_SHAPES },
	{ PACKING_QUEUE_SHAPES, PACKING_EITHER },
};
static struct channel dialer, acceptor;

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	static const struct config keyed = { .security.key_file = "key" };

	(void)argc;
	(void)argv;
	assert_null(packing_obstacle(&keyed));
	keyed_pair(&dialer, &acceptor);
	return 0;
}

/* Repeats a piece of the input, so that a short one can fill several records.
 */
static struct buf take_text(struct tape *in)
{
	unsigned times = 1 + take(in, 256);
	struct buf text = { 0 };
	size_t n;
	const uint8_t *piece = take_bytes(in, take(in, 256), &n);

	buf_char(&text, (char)times);
	while (times-- > 0)
		buf_add(&text, piece, n);
	return text;
}

/* Makes a Values of the text: as it is, and as the data of some values. */
static void wrap_in_values(struct buf *text, struct tape *in)
{
	struct record r = { text_of("key"), text_of("office"),
			    .data = bytes_of(text) };
	struct buf values = { 0 };

	for (r.version = take(in, 4); r.version > 0; r.version--)
		record_add(&values, &r);
	buf_add(&values, text->data + 1, text->len - 1);
	buf_str(text, "{\"type\":\"Values\",\"number\":1,\"records\":\"");
	payload64_add(text, values.data, values.len);
	buf_str(text, "\"}");
	buf_free(&values);
}

/* The records arrive in two reads. */
static void send_valid(struct channel *from, struct channel *to,
		       struct tape *in)
{
	struct buf text = take_text(in), plain = { 0 };
	size_t n, first, second, records = 0;
	struct iovec sealed;
	uint8_t *line;

	if (from->packing == PACKING_LINK_SHAPES && take(in, 2) == 1) {
		wrap_in_values(&text, in);
		records = 2; /* values get records of their own */
	}
	records += howmany(text.len, CHANNEL_RECORD_MAX);
	sealed = seal_bytes(from, text.data, text.len);
	n = sealed.iov_len;
	line = exact_copy(sealed.iov_base, n);
	assert_true(n <= text.len + OVERHEAD * records);
	assert_int_equal(channel_unpack(to, line, n * take(in, 256) / 255,
					&first, &plain),
			 ERR_OK);
	assert_int_equal(
		channel_unpack(to, line + first, n - first, &second, &plain),
		ERR_OK);
	assert_int_equal(first + second, n);
	assert_int_equal(plain.len, text.len);
	assert_memory_equal(plain.data, text.data, text.len);
	free(line);
	buf_free(&plain);
	buf_free(&text);
}

/* Compresses a text of any size, cuts or pads that, and mixes in the input. */
static size_t damage_frame(const struct channel *from, struct tape *in,
			   uint8_t frame[CHANNEL_RECORD_MAX])
{
	struct buf text = take_text(in);
	size_t n = 0;

	if (from->packing == PACKING_LINK_SHAPES ||
	    from->packing == PACKING_QUEUE_SHAPES) {
		frame[0] = take(in, 2) == 1 ? 0xc0 : 0x80;
		frame[1] = (uint8_t)take(in, 256);
		n = 2U + frame[1];
	}
	n += from->codec->compress(1, &from->dictionary, (uint8_t *)text.data,
				   text.len, frame + n, CHANNEL_RECORD_MAX / 2);
	n -= MIN(n, (size_t)(in->n % 4) * 8);
	n += (size_t)take(in, 256) * 16;
	for (size_t i = take(in, 256); i < n && in->n > 0; i++)
		frame[i] ^= (uint8_t)take(in, 256);
	buf_free(&text);
	return n;
}

static void send_damaged(struct channel *from, struct channel *to,
			 struct tape *in)
{
	uint8_t record[CHANNEL_RECORD_MAX + OVERHEAD] = { 0 }, *line;
	size_t n = damage_frame(from, in, record + HEAD_BYTES), used;
	struct buf plain = { 0 };
	enum err e;

	big_endian_write(record, HEAD_BYTES, (n + TAG_BYTES) | 0x80000000U);
	noise_seal(&from->sending, record, HEAD_BYTES, record + HEAD_BYTES, n);
	line = exact_copy(record, n + OVERHEAD);
	e = channel_unpack(to, line, n + OVERHEAD, &used, &plain);
	assert_int_equal(e, plain.len > 0 ? ERR_OK : ERR_SYNTAX);
	assert_true(plain.len <=
		    MIN(n * CHANNEL_RATIO_MAX, CHANNEL_RECORD_MAX));
	free(line);
	buf_free(&plain);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct tape in = { data, size };
	struct channel from = dialer, to = acceptor;
	const enum channel_packing *ends = kinds[take(&in, 4)];

	packing_set(&from, ends[0]);
	packing_set(&to, ends[1]);
	for (unsigned writes = take(&in, 5); writes > 0; writes--)
		send_valid(&from, &to, &in);
	send_damaged(&from, &to, &in);
	channel_free(&from);
	channel_free(&to);
	return 0;
}
