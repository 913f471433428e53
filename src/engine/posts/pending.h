/* Tells a sender that its batch has arrived, if the answer takes long.
 * Otherwise it would give up the connection, and with it its turn and the
 * answer. */
#ifndef POSTS_PENDING_H
#define POSTS_PENDING_H

#include "io/transport/talk.h"

struct pending_answer {
	struct talk *talk;
	int64_t notice_ms; /* when to tell the sender */
	struct pending_answer *prev, *next;
};

/* Between these two calls, the caller must not send on that connection. */
void pending_add(struct pending_answer *p);
void pending_remove(struct pending_answer *p);
/* Ends the thread. No answer may be pending. */
void pending_close(void);

#endif
