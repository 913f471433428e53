/* Bodies <-> message structs. cJSON parses their lists, and wire/scan.h the
 * rest.
 *
 * Decoding is strict about what the protocol names (type, range, presence)
 * and ignores fields it does not know. Pure but for memory; any thread.
 */
#ifndef WIRE_CODEC_H
#define WIRE_CODEC_H

#include "base/buf.h"
#include "wire/batch.h"
#include "wire/message.h"

/* On ERR_OK the caller owns *out and clears it with message_clear; what it
 * points to lives in out->memory, but for the data of a Message, which may
 * stand in body: body must outlive that message. ERR_SYNTAX: not our JSON, or a
 * field is missing, of the wrong type or out of range. ERR_UNKNOWN: proper
 * JSON with a type this version does not know (count it, drop it, never
 * forward it). ERR_NOMEM. *why (may be NULL) says what, naming the field; it
 * points to static storage. */
enum err MUST_CHECK codec_decode(const void *body, size_t n,
				 struct message *out, const char **why);

/* The same of the body behind that header: flags and hops belong to a Message, on
 * another known type they are ERR_SYNTAX. */
enum err MUST_CHECK codec_decode_frame(const struct frame_head *head,
				       const uint8_t *body, struct message *out,
				       const char **why);
/* A Message of a batch once more, to be cleared: what it is, and by whom, has been
 * looked at before. ERR_NOMEM. */
enum err MUST_CHECK codec_open(const struct batch *b, uint64_t seq,
			       struct message *out);
/* Like codec_open, but may leave base64 undecoded. The data is then NULL, and
 * its text is at `base64_at` in the frame. */
enum err MUST_CHECK codec_skim(const struct batch *b, uint64_t seq,
			       struct message *out);

/* The user's bytes of a Message, where they stand or in m, which is to be cleared
 * afterwards. NULL: no memory. */
const uint8_t *codec_data(const struct batch *b, uint64_t seq, size_t *n,
			  struct message *m);

/* Copies the first n bytes of them. False: no memory. */
bool codec_copy_data(const struct batch *b, uint64_t seq, void *out, size_t n);

/* A new batch of that one frame. The text is deterministic: "type" first, then the
 * fields in the order of protocol.md, no white space. ERR_NOMEM; ERR_TOO_LONG when
 * the body or a list would exceed its limit; ERR_RANGE for a value that the decoder
 * would refuse. */
enum err MUST_CHECK codec_encode(const struct message *m, struct batch **out);
/* A Message as a frame at the end of a buffer; *item says where, and item[1] where
 * the next one begins. After an error the buffer is as it was. */
enum err MUST_CHECK codec_append(struct buf *b, const struct msg_message *m,
				 struct batch_item *item);

/* Rule for Message data: must these bytes travel as base64? (They are not
 * UTF-8 text, hold a NUL, or would be longer escaped than in base64.) */
bool codec_wants_base64(const void *data, size_t n);

/* How the last Message of a connection began, up to its seq. Zero at first. */
struct opening {
	/* The base64 of an unsigned Message is only checked; its data is NULL.
	 */
	bool skims;
	/* Data that is evidently no text stays `encoded`, for codec_append. */
	bool passes;
	struct identity run;
	size_t n;
	char text[ADDR_TEXT_MAX + 80]; /* 51 of JSON, and 16 digits */
};

/* codec_decode for a Message as this program writes it, faster if it is of the
 * same run as the last. False says nothing about the body. */
bool codec_read_next(struct opening *last, const void *body, size_t n,
		     struct message *out);
/* The time of a Message in a batch. False: no memory. */
bool codec_read_time(struct opening *last, const struct batch *b, uint64_t seq,
		     int64_t *time_ms);
/* Returns the TTL of a Message in a batch, and sets its time. 0: it has none,
 * or there is no memory to read it, in which case no consumer can. */
int64_t codec_read_ttl(const struct batch *b, uint64_t seq, int64_t *time_ms);

#endif
