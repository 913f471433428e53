/* A subscription that its consumer resumes with a short id instead of a
 * checkpoint: a run of this daemon, and a position in its store. With a journal
 * it yields only committed messages, and its ids outlive a restart. One thread
 * at a time for each reader; nothing blocks. */
#ifndef GATEWAY_HTTP_EVENT_STREAM_H
#define GATEWAY_HTTP_EVENT_STREAM_H

#include "engine/member/member.h"

#define FEED_ID_MAX 64

struct feed_reader;

/* last_id may be NULL. If it is unknown, or messages after it are gone, the
 * first event is SUB_MISSED. Returns NULL when out of memory. */
struct feed_reader *feed_open(struct member *me, const char *filter,
			      const char *last_id, bool catch_up);
/* One message, whose batch the caller releases, SUB_GAP or SUB_MISSED. Returns
 * false if there is none now. Either way `id` resumes after this call. */
bool feed_next(struct feed_reader *f, struct sub_event *e,
	       char id[FEED_ID_MAX]);
void feed_close(struct feed_reader *f); /* NULL is fine */

#endif
