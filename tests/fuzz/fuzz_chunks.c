/* The chunks of a stream. The input is first read as what a faulty end sends,
 * against a parser that sees it whole. Then it schedules two correct ends. */
#include "core/query/duplex.h"
#include "fuzz.h"

#include <sys/param.h>

#define SENT_BYTES 1000 /* by the end that reads the raw input */

/* Byte i of a stream is i modulo this prime. */
#define PERIOD 251
static uint8_t pattern[DUPLEX_WINDOW_BYTES + PERIOD];

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	for (size_t i = 0; i < sizeof pattern; i++)
		pattern[i] = (uint8_t)(i % PERIOD);
	return 0;
}

/* Collects the data of the chunks. Returns false at a breach. */
static bool parse(struct tape in, bool said_end, struct buf *data)
{
	size_t unconfirmed = SENT_BYTES;
	bool ended = false;

	while (in.n >= DUPLEX_HEAD_BYTES) {
		unsigned kind = take(&in, 256);
		size_t number = 0, n;

		for (int i = 0; i < 3; i++)
			number = 256 * number + take(&in, 256);
		if (kind == 0 && !ended && data->len + number <= 1 << 20) {
			const uint8_t *at = take_bytes(&in, number, &n);

			buf_add(data, at, n);
		} else if (kind == 1 && number <= unconfirmed) {
			unconfirmed -= number;
		} else if (kind == 2) {
			ended = true;
		} else if (kind != 3 || !said_end) {
			return false;
		}
	}
	return true;
}

static void read_raw(struct tape in)
{
	size_t piece = 1 + take(&in, 256), n;
	bool said_end = take(&in, 2), is_valid;
	uint8_t head[DUPLEX_HEAD_BYTES];
	struct buf data = { 0 };
	enum err e = ERR_OK;
	struct duplex d;

	is_valid = parse(in, said_end, &data);
	duplex_init(&d, 0);
	duplex_say(&d, 0, (struct chunk){ CHUNK_DATA, SENT_BYTES }, head);
	if (said_end)
		duplex_say(&d, 0, (struct chunk){ CHUNK_END, 0 }, head);
	while (in.n > 0 && e == ERR_OK) {
		const uint8_t *at = take_bytes(&in, piece, &n);
		uint8_t *copy = exact_copy(at, n);

		e = duplex_receive(&d, 0, (struct bytes){ copy, n });
		free(copy);
	}
	assert_int_equal(e, is_valid ? ERR_OK : ERR_SYNTAX);
	assert_int_equal(duplex_held(&d).n, data.len);
	if (data.len > 0)
		assert_memory_equal(duplex_held(&d).at, data.data, data.len);
	duplex_free(&d);
	buf_free(&data);
}

struct end {
	struct duplex duplex;
	struct buf out; /* sent, and not yet received by the other end */
};

/* Sends what is owed, or else up to n bytes; 0 means the end. */
static void send_next(struct end *e, int64_t now_ms, size_t n)
{
	size_t most = duplex_allowance(&e->duplex, now_ms, 1);
	const uint8_t *data = pattern + e->duplex.sent % PERIOD;
	uint8_t head[DUPLEX_HEAD_BYTES];
	struct chunk c;

	if (!duplex_owes(&e->duplex, now_ms, &c)) {
		if (most == 0)
			return;
		c = (struct chunk){ n > 0 ? CHUNK_DATA : CHUNK_END,
				    MIN(n, most) };
	}
	duplex_say(&e->duplex, now_ms, c, head);
	buf_add(&e->out, head, sizeof head);
	buf_add(&e->out, data, c.kind == CHUNK_DATA ? c.number : 0);
}

static void pass(struct end *from, struct end *to, int64_t now_ms, size_t n)
{
	struct bytes in = { (const uint8_t *)from->out.data,
			    MIN(n, from->out.len) };

	assert_int_equal(duplex_receive(&to->duplex, now_ms, in), ERR_OK);
	buf_drop(&from->out, in.n);
}

static void read_some(struct duplex *d, size_t n)
{
	struct bytes held = duplex_held(d);

	n = MIN(n, held.n);
	assert_true(n == 0 ||
		    memcmp(held.at, pattern + d->delivered % PERIOD, n) == 0);
	duplex_deliver(d, n);
	d->end_passed |= duplex_must_pass_end(d);
}

static void run_two_ends(struct tape in)
{
	struct end ends[2] = { 0 };
	int64_t now_ms = 0;

	duplex_init(&ends[0].duplex, now_ms);
	duplex_init(&ends[1].duplex, now_ms);
	while (in.n > 0) {
		unsigned step = take(&in, 8), size = take(&in, 256);
		struct end *e = &ends[step % 2], *other = &ends[1 - step % 2];
		size_t n = (size_t)size * size;

		if (step < 2)
			send_next(e, now_ms, n);
		else if (step < 4)
			pass(other, e, now_ms, n);
		else if (step < 6)
			read_some(&e->duplex, n);
		else
			now_ms += (int64_t)n;
		if (!duplex_is_whole(&e->duplex))
			continue;
		assert_int_equal(e->duplex.delivered, other->duplex.sent);
		assert_int_equal(e->duplex.sent, other->duplex.delivered);
	}
	/* Whatever has happened, both can still end, without a ping. */
	for (int i = 0; i < 20; i++) {
		struct end *e = &ends[i % 2];

		pass(&ends[1 - i % 2], e, now_ms, SIZE_MAX);
		read_some(&e->duplex, SIZE_MAX);
		send_next(e, now_ms, 0);
	}
	for (struct end *e = ends; e < ends + 2; e++) {
		assert_true(duplex_is_whole(&e->duplex));
		duplex_free(&e->duplex);
		buf_free(&e->out);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	read_raw((struct tape){ data, size });
	run_two_ends((struct tape){ data, size });
	return 0;
}
