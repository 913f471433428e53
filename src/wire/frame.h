/* The 8 bytes before each body on the wire (protocol.md 2). Pure; any thread. */
#ifndef WIRE_FRAME_H
#define WIRE_FRAME_H

#include "base/err.h"

#define FRAME_VERSION 1
#define FRAME_HEAD_BYTES 8
#define FRAME_BODY_MIN 2       /* {} */
#define FRAME_BODY_MAX 1572864 /* 1 MiB of data in base64, and its envelope */
/* what somebody unknown may make us hold */
#define FRAME_BODY_STRANGER_MAX 512

enum { FRAME_RECOVERY = 1, FRAME_SPREAD = 2, FRAME_FLAGS = 3 };
/* The same bits from a local client. Nobody waits for the acknowledgement of a
 * deferred message, so the daemon may send it before it commits it. If the
 * daemon is killed in between, the client gives the next one a copy. */
enum { FRAME_COPY = FRAME_RECOVERY, FRAME_DEFERRED = FRAME_SPREAD };

struct frame_head {
	uint8_t flags;
	uint8_t hops;
	uint32_t body_bytes;
};

/* Reads a header whose body may have up to limit bytes. ERR_VERSION for
 * another protocol version, ERR_SYNTAX for bits that must be zero, ERR_RANGE
 * for a length outside of FRAME_BODY_MIN .. limit. */
enum err MUST_CHECK frame_head_read(const uint8_t bytes[FRAME_HEAD_BYTES],
				    uint32_t limit, struct frame_head *out);
void frame_head_write(const struct frame_head *h,
		      uint8_t bytes[FRAME_HEAD_BYTES]);

/* Flags and hops alone, in a header that is there. */
void frame_head_mark(uint8_t bytes[FRAME_HEAD_BYTES], uint8_t flags,
		     uint8_t hops);

#endif
