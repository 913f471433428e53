/* The prompt's commands for values. Their context is the struct peer. */
#ifndef PEER_CONSOLE_VALUES_H
#define PEER_CONSOLE_VALUES_H

#include "io/admin/prompt.h"

int console_put(void *ctx, const struct prompt_request *q, struct buf *b);
int console_delete(void *ctx, const struct prompt_request *q, struct buf *b);
int console_rerun(void *ctx, const struct prompt_request *q, struct buf *b);
int console_values(void *ctx, const struct prompt_request *q, struct buf *b);
/* Names some keys for which the hook has failed, in one line, for --doctor. */
int console_failed_keys(void *ctx, const struct prompt_request *q,
			struct buf *b);
/* Likewise for files without room or progress. */
int console_stuck_files(void *ctx, const struct prompt_request *q,
			struct buf *b);
/* Likewise for databases that were moved aside, with their total size. */
int console_moved_files(void *ctx, const struct prompt_request *q,
			struct buf *b);
/* Likewise for the path of DROPPED_FILE. */
int console_dropped_writes(void *ctx, const struct prompt_request *q,
			   struct buf *b);
/* Likewise for the largest shares of the kind of data that the request names.
 */
int console_largest(void *ctx, const struct prompt_request *q, struct buf *b);
int console_owner(void *ctx, const struct prompt_request *q, struct buf *b);
/* The same for `doctor`: without a file of secrets, it prints nothing. */
int console_check_owner(void *ctx, const struct prompt_request *q,
			struct buf *b);
/* With `waits`, a missing key is reported only once the table is complete. */
int console_get(void *ctx, const struct prompt_request *key, bool waits,
		struct buf *b);

#endif
