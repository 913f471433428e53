/* A subscription to messages that an HTTP client can resume from an event id,
 * which names a run of this daemon and a position in its store. With a journal,
 * only committed messages are returned, and ids stay valid across a restart.
 * One thread at a time may use a reader; nothing blocks. */
#ifndef GATEWAY_HTTP_EVENT_STREAM_H
#define GATEWAY_HTTP_EVENT_STREAM_H

#include "engine/member/member.h"

#define FEED_ID_MAX 64

struct feed_reader;

/* Opens a subscription that resumes after last_id, which may be NULL. If that
 * id is unknown, or later messages are gone, the first event is SUB_MISSED.
 * Returns NULL when out of memory. */
struct feed_reader *feed_open(struct member *me, const char *filter,
			      const char *last_id, bool catch_up);
/* Reads the next event: SUB_GAP, SUB_MISSED, or one message, whose batch the
 * caller releases. Returns false if none is ready. In both cases, `id` is set
 * to the event id from which to resume. */
bool feed_next(struct feed_reader *f, struct sub_event *e,
	       char id[FEED_ID_MAX]);
void feed_close(struct feed_reader *f); /* `f` may be NULL */

#endif
