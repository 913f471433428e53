/* Decides how a local request for the content of a file ends. Pure. */
#ifndef CORE_FILE_VERDICT_H
#define CORE_FILE_VERDICT_H

#include "wire/message.h"

/* Returns the status after an attempt to store or open content, by its errno.
 * EAGAIN, for content that is not whole yet, gives VALUE_UNCONFIRMED. */
enum value_status file_judge(int error);
/* Returns the status of a put, from that of writing its reference. A daemon
 * drops the content with the connection and then refuses the reference, but
 * the put may succeed if it is repeated. */
enum value_status file_judge_write(enum value_status status, bool reconnected);
/* Moves the deadline if the reply reports progress, and returns whether the
 * client reads on. A reply with `more` has the status that applies once the
 * deadline has passed; with VALUE_OK, the daemon ends the wait itself. */
bool file_keeps_waiting(const struct msg_value_reply *m, int64_t now_ms,
			int64_t wait_ms, int64_t *deadline_ms);

#endif
