/* Decides the result status of a local upload or download. Does no I/O. */
#ifndef CORE_FILE_VERDICT_H
#define CORE_FILE_VERDICT_H

#include "wire/message.h"

/* Maps the errno from storing or opening content to a status. EAGAIN, for
 * content that is still incomplete, gives VALUE_UNCONFIRMED. */
enum value_status file_status_from_errno(int error);
/* Returns an upload's status, given the status of writing its record. After a
 * reconnect, the daemon has dropped the content and refuses the record. That
 * becomes VALUE_FAILED, because repeating the upload may succeed. */
enum value_status file_upload_status(enum value_status status,
				     bool reconnected);
/* Returns whether the client should wait for another reply after m, and extends
 * *deadline_ms if m reports progress. An interim reply (m->more) carries the
 * status to report at the deadline. If that is VALUE_OK, the deadline does not
 * apply, because the daemon ends the wait. */
bool file_keeps_waiting(const struct msg_value_reply *m, int64_t now_ms,
			int64_t wait_ms, int64_t *deadline_ms);

#endif
