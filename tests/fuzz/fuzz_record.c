/* Compressed records. The input is a series of writes on a link or a queue.
 * Each must arrive unchanged, and never grow on the line. The last record is
 * authentic, but its zstd frame is damaged: it may fail, and must keep the
 * limit of expansion.
 */
#include "fuzz.h"
#include "keyed_pair.h"

#include "base/big_endian.h"
#include "io/transport/packing.h"

#include <sys/param.h>

#define HEAD_BYTES 4
#define OVERHEAD (HEAD_BYTES + TAG_BYTES)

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

/* The records arrive in two reads. */
static void send_valid(struct channel *from, struct channel *to,
		       struct tape *in)
{
	struct buf text = take_text(in), plain = { 0 };
	struct iovec sealed = seal_bytes(from, text.data, text.len);
	size_t n = sealed.iov_len, first, second;
	uint8_t *line = exact_copy(sealed.iov_base, n);

	assert_true(n <= text.len + OVERHEAD * howmany(text.len,
						       CHANNEL_RECORD_MAX));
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
	size_t n =
		from->codec->compress(&from->dictionary, (uint8_t *)text.data,
				      text.len, frame, CHANNEL_RECORD_MAX / 2);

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
	bool queue = take(&in, 2) == 1;

	packing_set(&from, queue ? PACKING_QUEUE_OUT : PACKING_LINK);
	packing_set(&to, queue ? PACKING_QUEUE_IN : PACKING_LINK);
	for (unsigned writes = take(&in, 5); writes > 0; writes--)
		send_valid(&from, &to, &in);
	send_damaged(&from, &to, &in);
	channel_free(&from);
	channel_free(&to);
	return 0;
}
