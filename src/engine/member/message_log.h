/* Writes a log line for each message. At full speed these lines are most of a
 * daemon's work, so a batch shares one timestamp and takes the log's lock
 * once. */
#ifndef MEMBER_MESSAGE_LOG_H
#define MEMBER_MESSAGE_LOG_H

#include "engine/member/member.h"
#include "wire/batch.h"

/* Logs the messages in `v`. `from` is the neighbor that sent them, or NULL if
 * they were published here. */
void message_log(struct member *me, const struct slice *v,
		 const struct addr *from);
/* Logs dropped duplicates with their ids, at a limited rate. */
void message_log_duplicates(struct member *me, const struct slice *v,
			    const struct addr *from);
/* Counts and logs a message that was skipped because its TTL had ended. This is
 * a subscription's callback; `member` is a struct member. */
void message_log_expired(void *member, const struct range *r, int64_t late_ms);

#endif
