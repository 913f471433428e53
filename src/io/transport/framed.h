/* Frames over a Unix socket, for a thread that waits in poll: no function
 * blocks. One thread at a time; the struct must not move. */
#ifndef IO_FRAMED_H
#define IO_FRAMED_H

#include "io/transport/inbox.h"
#include "wire/codec.h"

#define FRAMED_SLICES 64 /* sent at a time */

struct framed {
	int fd;
	struct channel channel; /* a plain one */
	struct inbox inbox;
	struct opening opening;
	struct buf out; /* not written yet; `failed`: a frame was lost */
	bool deaf;      /* the other side has closed; output is dropped */
};

/* A frame that was read. Its bytes stay valid until the next framed_fill. */
struct frame {
	struct frame_head head;
	const uint8_t *bytes; /* header first */
	struct message m;     /* to be cleared */
};

void framed_open(struct framed *f, int fd);
void framed_close(struct framed *f); /* fd is -1 afterwards */

/* Reads the available bytes. Returns false if the connection has ended. */
bool framed_fill(struct framed *f);
/* Decodes the next frame, and skips unknown types. ERR_NOT_FOUND: more bytes
 * are needed; any other error is final, with a reason in *why. */
enum err MUST_CHECK framed_next(struct framed *f, struct frame *out,
				const char **why);
/* Makes the last frame the next one again. */
void framed_put_back(struct framed *f, const struct frame *last);

/* These write without blocking, and keep the rest for framed_flush. */
void framed_say(struct framed *f, const struct message *m);
void framed_send(struct framed *f, const struct slice *v, size_t n);
void framed_flush(struct framed *f);
/* Returns whether a short frame could be written at once. */
bool framed_is_clear(const struct framed *f);

#endif
