/* One end of a stream of `peer connect` (R34): it reads the chunks that arrive,
 * and decides which to send. Both ends are alike. Pure; the sockets belong to
 * engine/member/carrier.h, which has the overview.
 *
 * Two limits apply to the data that is sent but not yet confirmed:
 *   - The window is what the other end must hold for a slow reader. So both
 *     ends can always read their connection, and silence means failure.
 *   - The pace follows the rate of confirmations. It keeps the queue of a slow
 *     line short, even if that line lies behind a relay, where TCP cannot see
 *     it.
 *
 * Functions that take a time need one that never decreases. */
#ifndef CORE_QUERY_DUPLEX_H
#define CORE_QUERY_DUPLEX_H

#include "base/buf.h"
#include "wire/message.h"

/* A chunk begins with its kind, and a number of 24 bits. */
#define DUPLEX_HEAD_BYTES 4
/* The most data that this end puts into a chunk, which then fills a record. */
#define DUPLEX_DATA_MAX (16384 - DUPLEX_HEAD_BYTES)
/* Fills a line of 40 Mbit/s at a round trip of 200 ms. */
#define DUPLEX_WINDOW_BYTES (1 << 20)
/* Mobile carriers forget an idle connection after 30 s. */
#define DUPLEX_PING_MS 15000
#define DUPLEX_SILENT_MS 60000

enum chunk_kind {
	/* As many bytes follow as the number says. */
	CHUNK_DATA,
	/* The reader has taken that many more bytes. It is also the ping. */
	CHUNK_TAKEN,
	/* No data follows in this direction. */
	CHUNK_END,
	/* The reader has got all data, and its end. */
	CHUNK_DONE,
	CHUNK_KINDS
};

struct chunk {
	enum chunk_kind kind;
	size_t number;
};

struct duplex {
	/* Which kinds of chunks this end has sent, and which it has read. */
	bool said[CHUNK_KINDS], heard[CHUNK_KINDS];
	int64_t said_ms, heard_ms;
	/* The totals of the data that was sent, and that the reader took. */
	uint64_t sent, delivered;

	/* The round trip to the other end, or 0. The owner sets it, and a
	 * quicker confirmation lowers it. */
	int64_t rtt_ms;
	/* One chunk at a time is timed. It left at `timed_ms`, and confirming
	 * `timed_bytes` more reaches it; 0 means that none is under way. */
	int64_t timed_ms;
	size_t timed_bytes;
	/* By how much the last timed chunk has exceeded the round trip. */
	int64_t queued_ms;
	/* The data that was sent, and that no CHUNK_TAKEN has confirmed. */
	size_t under_way;
	/* The bytes that were confirmed lately, as of `confirmed_ms`. */
	size_t recent;
	int64_t confirmed_ms;

	/* The head that is being read, and the data that its chunk lacks. */
	uint8_t head[DUPLEX_HEAD_BYTES];
	size_t head_bytes, expected;
	/* From `held_at` on, `held` has the data that waits for the reader. */
	struct buf held;
	size_t held_at;
	/* What the reader has taken since this end's last CHUNK_TAKEN. */
	size_t taken;
	/* The reader was told that the data has ended. The owner sets it. */
	bool end_passed;
};

void duplex_init(struct duplex *d, int64_t now_ms);
void duplex_free(struct duplex *d);

/* Reads bytes of the connection, which may end anywhere in a chunk. Even with
 * none, it counts as a sign of life. ERR_SYNTAX, ERR_NOMEM: the stream is
 * cut. */
[[nodiscard]] enum err duplex_receive(struct duplex *d, int64_t now_ms,
				      struct bytes in);
/* Returns the data that waits for the reader. */
struct bytes duplex_held(const struct duplex *d);
/* Notes that the reader has taken the first n bytes of duplex_held. */
void duplex_deliver(struct duplex *d, size_t n);
/* Returns whether the reader must now be told that the data has ended. */
bool duplex_must_pass_end(const struct duplex *d);

/* Returns whether a confirmation or a ping is due, and puts it into *c. */
bool duplex_owes(const struct duplex *d, int64_t now_ms, struct chunk *c);
/* Returns the most data that the next chunk may have, if the process carries
 * that many streams. CHUNK_END must wait too while this is 0. */
size_t duplex_allowance(const struct duplex *d, int64_t now_ms, size_t streams);
/* Notes that the chunk is being sent, and writes its head. */
void duplex_say(struct duplex *d, int64_t now_ms, struct chunk c,
		uint8_t head[DUPLEX_HEAD_BYTES]);

/* Returns whether both directions have ended, and both readers have all. */
bool duplex_is_whole(const struct duplex *d);
bool duplex_is_silent(const struct duplex *d, int64_t now_ms);

#endif
