#include "engine/client/backlog.h"

#include "io/os/clock.h"
#include "wire/codec.h"

#include <string.h>

#define SEND_BYTES 262144
#define AHEAD_BYTES 4096 /* the distance of a prefetch, */
#define FETCH_BYTES 384  /* and its length: about one small frame */
#define CACHE_LINE_BYTES 64
/* Stands for a journal that no daemon has. One that lacks a message then says
 * `unknown` instead of `dropped`. */
#define OTHER_JOURNAL 1
#define KEPT_BYTES (1 << 20) /* the most that an empty backlog keeps */

void backlog_free(struct backlog *b)
{
	buf_free(&b->frames);
	buf_free(&b->numbers);
	buf_free(&b->orphans);
}

bool backlog_is_full(const struct backlog *b)
{
	return b->frames.len - b->start >= BACKLOG_BYTES;
}

/* The daemon replaces origin and seq, and the time unless there is a TTL. */
enum err backlog_add(struct backlog *b, const struct line *l)
{
	struct msg_message m = {
		.origin = { 1, { .family = ADDR_V4, .port = 1 } }, .seq = 1
	};
	struct batch_item items[2];
	enum err e;

	publisher_fill(&m, l, l->ttl_ms != 0 ? clock_wall_ms() : 0);
	e = codec_append(&b->frames, &m, items);
	b->added += e == ERR_OK;
	if (e == ERR_OK && l->ttl_ms != 0)
		b->expiring = b->added;
	return e;
}

enum err backlog_defer(struct backlog *b, const struct line *l)
{
	struct line dated = *l;
	size_t at = b->frames.len;
	enum err e;

	if (dated.time_ms == 0)
		dated.time_ms = clock_wall_ms();
	e = backlog_add(b, &dated);
	if (e != ERR_OK)
		return e;
	frame_head_mark((uint8_t *)b->frames.data + at, FRAME_DEFERRED, 0);
	b->deferred = b->added;
	return ERR_OK;
}

static struct frame_head head_at(const struct backlog *b, size_t at)
{
	struct frame_head head = { 0 };

	(void)!frame_head_read((const uint8_t *)b->frames.data + at,
			       FRAME_BODY_MAX, &head);
	return head;
}

/* Returns the end offset of the frame that begins at `at`. */
static size_t frame_end(const struct backlog *b, size_t at)
{
	/* Each step through a long backlog would otherwise miss the cache. */
	for (size_t i = at + AHEAD_BYTES;
	     i < at + AHEAD_BYTES + FETCH_BYTES && i < b->frames.len;
	     i += CACHE_LINE_BYTES)
		__builtin_prefetch(b->frames.data + i);
	return at + FRAME_HEAD_BYTES + head_at(b, at).body_bytes;
}

void backlog_send(struct backlog *b, struct buf *out)
{
	size_t from = b->sent;

	if (b->in_doubt || from == b->frames.len)
		return;
	while (b->sent < b->frames.len && b->sent - from < SEND_BYTES) {
		b->sent = frame_end(b, b->sent);
		b->unnumbered++;
	}
	buf_add(out, b->frames.data + from, b->sent - from);
}

static struct range *numbers(const struct backlog *b, size_t *n)
{
	*n = b->numbers.len / sizeof(struct range);
	return (void *)b->numbers.data;
}

static bool note_numbers(struct backlog *b, const struct range *r)
{
	uint64_t count = r->last - r->first + 1;

	b->numbers.failed = false;
	if (count > b->unnumbered || !buf_reserve(&b->numbers, sizeof *r))
		return false;
	buf_add(&b->numbers, r, sizeof *r);
	b->unnumbered -= count;
	b->numbered += count;
	return true;
}

/* Appends the copy of the frame at `at`, with these numbers. */
static void add_copy(const struct backlog *b, size_t at,
		     const struct identity *run, uint64_t seq, struct buf *out)
{
	const uint8_t *body = (uint8_t *)b->frames.data + at + FRAME_HEAD_BYTES;
	struct batch_item items[2];
	struct message m;

	if (codec_decode(body, head_at(b, at).body_bytes, &m, NULL) != ERR_OK) {
		out->failed = true;
		return;
	}
	m.message.origin = *run;
	m.message.seq = seq;
	if (codec_append(out, &m.message, items) == ERR_OK)
		frame_head_mark((uint8_t *)out->data + items->at, FRAME_COPY,
				0);
	else
		out->failed = true;
	message_clear(&m);
}

/* Appends copies of the deferred ones among the frames from `at` on, which have
 * the numbers of r. Returns the offset after them. */
static size_t add_copies(const struct backlog *b, size_t at, struct range r,
			 struct buf *out)
{
	for (; r.first <= r.last; r.first++, at = frame_end(b, at))
		if (head_at(b, at).flags == FRAME_DEFERRED)
			add_copy(b, at, &r.run, r.first, out);
	return at;
}

/* Settles the first `count` numbered messages: confirms them if `taken`, and
 * otherwise adds them to the dropped ones, which are sent again. */
static void advance(struct backlog *b, uint64_t count, bool taken)
{
	size_t dropped = b->front - b->start;

	for (uint64_t i = 0; i < count; i++)
		b->front = frame_end(b, b->front);
	b->numbered -= count;
	if (!taken)
		return;
	memmove(b->frames.data + b->front - dropped, b->frames.data + b->start,
		dropped);
	b->start = b->front - dropped;
	b->confirmed += count;
}

/* Returns whether r contains that seq of the run. Only incarnations are
 * compared: a daemon that learns a new address continues its seqs under it. */
static bool covers(const struct range *r, const struct identity *run,
		   uint64_t seq)
{
	return r->run.incarnation == run->incarnation && r->first <= seq &&
	       seq <= r->last;
}

static void settle_first(struct backlog *b, const struct range *r,
			 enum receipt_state state)
{
	size_t n, i = 0;
	struct range *v = numbers(b, &n);

	while (i < n && covers(r, &v[i].run, v[i].first)) {
		uint64_t last = r->last < v[i].last ? r->last : v[i].last;

		if (state == RECEIPT_UNKNOWN)
			(void)add_copies(
				b, b->front,
				(struct range){ v[i].run, v[i].first, last },
				&b->orphans);
		advance(b, last - v[i].first + 1, state != RECEIPT_DROPPED);
		v[i].first = last + 1;
		i += last == v[i].last;
	}
	if (i > 0)
		buf_drop(&b->numbers, i * sizeof *v);
}

/* Takes back the last seqs, which the daemon assigned but could not publish.
 * The daemon disconnects next. */
static void withdraw_last(struct backlog *b, const struct range *r)
{
	size_t n;
	struct range *v = numbers(b, &n);

	if (n == 0 || !covers(&v[n - 1], &r->run, r->first))
		return;
	b->numbered -= v[n - 1].last - r->first + 1;
	v[n - 1].last = r->first - 1;
	if (v[n - 1].last < v[n - 1].first)
		b->numbers.len -= sizeof *v;
}

/* Rewinds to the first unconfirmed frame once no message is in doubt, and frees
 * the space of confirmed frames. */
static void tidy(struct backlog *b)
{
	if (b->in_doubt && b->numbered == 0) {
		b->in_doubt = false;
		b->sent = b->front = b->start;
	}
	if (b->start <= b->frames.len / 2)
		return;
	buf_drop(&b->frames, b->start);
	b->front -= b->start;
	b->sent -= b->start;
	b->start = 0;
	if (b->frames.len == 0 && b->frames.cap > KEPT_BYTES)
		buf_free(&b->frames);
}

void backlog_note_journal(struct backlog *b, uint64_t journal)
{
	b->journal = b->numbered == 0 || journal == b->journal ? journal : 0;
}

bool backlog_receipt(struct backlog *b, enum receipt_state state,
		     const struct range *r)
{
	uint64_t before = b->confirmed;

	if (state == RECEIPT_NUMBERED)
		return note_numbers(b, r);
	if (state == RECEIPT_DROPPED && !b->in_doubt)
		withdraw_last(b, r);
	else
		settle_first(b, r, state);
	if (state == RECEIPT_UNKNOWN)
		b->abandoned += b->confirmed - before;
	tidy(b);
	return true;
}

void backlog_disconnect(struct backlog *b)
{
	b->in_doubt = true;
	b->unnumbered = 0;
	tidy(b);
}

void backlog_copy(struct backlog *b, struct buf *out)
{
	size_t n, at = b->front;
	const struct range *v = numbers(b, &n);
	struct buf unsent = { 0 };

	if (out != NULL && b->orphans.len > 0) {
		buf_add(out, b->orphans.data, b->orphans.len);
		buf_free(&b->orphans);
	}
	for (size_t i = 0; i < n; i++)
		at = add_copies(b, at, v[i], out != NULL ? out : &unsent);
	if ((unsent.len > 0 || unsent.failed) && b->journal != 0)
		b->journal = OTHER_JOURNAL;
	buf_free(&unsent);
}

struct range_list backlog_doubts(const struct backlog *b)
{
	size_t n;
	const struct range *v = numbers(b, &n);

	if (!b->in_doubt)
		n = 0;
	return (struct range_list){ v, n < RANGES_MAX ? n : RANGES_MAX };
}
