/* The log line of each message. At full speed these are most of a daemon's
 * work, so a batch shares one time stamp and takes the log's lock once. */
#ifndef MEMBER_MESSAGE_LOG_H
#define MEMBER_MESSAGE_LOG_H

#include "engine/member/member.h"
#include "wire/batch.h"

/* from: the neighbor, or NULL for messages that were published here. */
void message_log(struct member *me, const struct slice *v,
		 const struct addr *from);
/* Logs dropped duplicates with their ids, at a limited rate. */
void message_log_duplicates(struct member *me, const struct slice *v,
			    const struct addr *from);
/* Counts and logs an expired message; a sub_expiry_taker for a struct member.
 */
void message_log_expired(void *member, const struct range *r, int64_t late_ms);

#endif
