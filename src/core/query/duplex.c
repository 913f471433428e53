#include "core/query/duplex.h"

#include "base/big_endian.h"

#include <sys/param.h>

/* A stream has as much under way as was confirmed in about this time. A query
 * through a relay then still fits its round trips into its 5 s. */
#define QUEUE_MS 500
/* A long line needs two round trips instead, but gets at most this time: a
 * stream that opens on a full line takes the line's queue for distance. */
#define QUEUE_MAX_MS 1500
/* Two round trips bring a stream up to speed, but would then queue a whole one.
 * So each millisecond that data has lately queued takes this many off. At a
 * round trip of 600 ms, that leaves a queue of about 200 ms. */
#define QUEUED_WEIGHT 3
/* Beyond that, all streams share DUPLEX_DATA_MAX, but each has this much. */
#define SHARE_MIN 2048
/* Less is confirmed only with the next ping, so a keystroke costs no extra
 * packet. It must stay below SHARE_MIN, or the sender would wait for a ping. */
#define TAKEN_MIN (SHARE_MIN / 2)

void duplex_init(struct duplex *d, int64_t now_ms)
{
	*d = (struct duplex){ .said_ms = now_ms,
			      .heard_ms = now_ms,
			      .confirmed_ms = now_ms };
}

void duplex_free(struct duplex *d)
{
	buf_free(&d->held);
}

static int64_t queue_ms(const struct duplex *d)
{
	int64_t ms = MIN(2 * d->rtt_ms, QUEUE_MAX_MS);

	return MAX(QUEUE_MS, ms - QUEUED_WEIGHT * d->queued_ms);
}

/* Returns what `bytes` count for, given the time since the last confirmation.
 */
static size_t discount(const struct duplex *d, int64_t now_ms, size_t bytes)
{
	int64_t ms = queue_ms(d);

	return (size_t)((int64_t)bytes * ms / (ms + now_ms - d->confirmed_ms));
}

static void time_confirmation(struct duplex *d, int64_t now_ms, size_t bytes)
{
	int64_t took_ms = now_ms - d->timed_ms;

	if (d->timed_bytes > 0 && bytes >= d->timed_bytes) {
		d->rtt_ms = MIN(d->rtt_ms, took_ms);
		d->queued_ms = took_ms - d->rtt_ms;
	}
	d->timed_bytes -= MIN(bytes, d->timed_bytes);
}

/* The new bytes are discounted too. Otherwise the rare confirmations of many
 * streams on one slow line would pass for speed, and they would queue 3 s. */
static void confirm(struct duplex *d, int64_t now_ms, size_t bytes)
{
	time_confirmation(d, now_ms, bytes);
	d->under_way -= bytes;
	d->recent = discount(d, now_ms, d->recent + bytes);
	d->confirmed_ms = now_ms;
}

static bool is_allowed(const struct duplex *d, uint8_t kind, size_t number)
{
	size_t room = DUPLEX_WINDOW_BYTES - duplex_held(d).n - d->taken;

	switch (kind) {
	case CHUNK_DATA:
		return !d->heard[CHUNK_END] && number <= room;
	case CHUNK_TAKEN:
		return number <= d->under_way;
	case CHUNK_END:
		return true;
	default:
		return kind == CHUNK_DONE && d->said[CHUNK_END];
	}
}

static enum err take_head(struct duplex *d, int64_t now_ms)
{
	size_t number = (size_t)big_endian(d->head + 1, DUPLEX_HEAD_BYTES - 1);
	uint8_t kind = d->head[0];

	d->head_bytes = 0;
	if (!is_allowed(d, kind, number))
		return ERR_SYNTAX;
	d->heard[kind] = true;
	if (kind == CHUNK_DATA)
		d->expected = number;
	if (kind == CHUNK_TAKEN && number > 0)
		confirm(d, now_ms, number);
	return ERR_OK;
}

enum err duplex_receive(struct duplex *d, int64_t now_ms, struct bytes in)
{
	enum err e = ERR_OK;

	d->heard_ms = now_ms;
	for (size_t at = 0; at < in.n && e == ERR_OK;) {
		size_t n = MIN(d->expected, in.n - at);

		if (n > 0) {
			buf_add(&d->held, in.at + at, n);
			d->expected -= n;
			at += n;
			e = d->held.failed ? ERR_NOMEM : ERR_OK;
			continue;
		}
		d->head[d->head_bytes++] = in.at[at++];
		if (d->head_bytes == DUPLEX_HEAD_BYTES)
			e = take_head(d, now_ms);
	}
	return e;
}

struct bytes duplex_held(const struct duplex *d)
{
	size_t n = d->held.len - d->held_at;
	const uint8_t *data = (const uint8_t *)d->held.data;

	return (struct bytes){ n > 0 ? data + d->held_at : nullptr, n };
}

void duplex_deliver(struct duplex *d, size_t n)
{
	d->delivered += n;
	d->taken += n;
	d->held_at += n;
	/* Moving the rest after each small write would take quadratic time. */
	if (d->held_at >= MIN(d->held.len, DUPLEX_WINDOW_BYTES / 4)) {
		buf_drop(&d->held, d->held_at);
		d->held_at = 0;
	}
}

bool duplex_must_pass_end(const struct duplex *d)
{
	return d->heard[CHUNK_END] && d->held.len == 0 && !d->end_passed;
}

bool duplex_owes(const struct duplex *d, int64_t now_ms, struct chunk *c)
{
	if (d->end_passed && !d->said[CHUNK_DONE]) {
		*c = (struct chunk){ CHUNK_DONE, 0 };
		return true;
	}
	*c = (struct chunk){ CHUNK_TAKEN, d->taken };
	return (d->taken >= TAKEN_MIN && !d->end_passed) ||
	       now_ms >= d->said_ms + DUPLEX_PING_MS;
}

size_t duplex_allowance(const struct duplex *d, int64_t now_ms, size_t streams)
{
	/* The pace grows by about a share in each round trip, so a long line
	 * needs a larger share to get up to speed. */
	size_t shared = DUPLEX_DATA_MAX * (size_t)queue_ms(d) / QUEUE_MS;
	size_t share = MAX(shared / streams, SHARE_MIN);
	size_t pace = discount(d, now_ms, d->recent) + share;
	size_t most = MIN(pace, DUPLEX_WINDOW_BYTES);

	if (d->said[CHUNK_END] || d->under_way >= most)
		return 0;
	return MIN(most - d->under_way, DUPLEX_DATA_MAX);
}

void duplex_say(struct duplex *d, int64_t now_ms, struct chunk c,
		uint8_t head[DUPLEX_HEAD_BYTES])
{
	head[0] = (uint8_t)c.kind;
	big_endian_write(head + 1, DUPLEX_HEAD_BYTES - 1, c.number);
	d->said[c.kind] = true;
	d->said_ms = now_ms;
	if (c.kind == CHUNK_TAKEN)
		d->taken -= c.number;
	if (c.kind != CHUNK_DATA)
		return;
	/* A smaller chunk may be confirmed only with the next ping. */
	if (d->timed_bytes == 0 && c.number >= TAKEN_MIN) {
		d->timed_bytes = d->under_way + 1;
		d->timed_ms = now_ms;
	}
	d->under_way += c.number;
	d->sent += c.number;
}

bool duplex_is_whole(const struct duplex *d)
{
	return d->said[CHUNK_DONE] && d->heard[CHUNK_DONE];
}

bool duplex_is_silent(const struct duplex *d, int64_t now_ms)
{
	return now_ms >= d->heard_ms + DUPLEX_SILENT_MS;
}
