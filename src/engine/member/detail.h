/* What a control message says, in a few words, for the log. Any thread. */
#ifndef MEMBER_DETAIL_H
#define MEMBER_DETAIL_H

#include "io/log/log.h"
#include "wire/message.h"

#define DETAIL_MAX 160 /* numbers of 20 digits and an IPv6 address fit */

/* "ranges=3 origin=127.0.0.1:4000 seq=1-5 all more"; "" for what has nothing
 * to add to its name. */
void detail_print(const struct message *m, char out[DETAIL_MAX]);
/* Logs one line at debug. At info it logs a sample of getData, and the keys of
 * the values that arrive. Costs nothing when nobody wants it. */
void detail_log(struct log *log, enum log_way way, const struct addr *who,
		const struct message *m);

static inline enum log_level bye_level(struct log *log, enum bye_reason why)
{
	return why == BYE_ROTATE ? log_sample(log, SERIES_LINKS) : LOG_INFO;
}

#endif
