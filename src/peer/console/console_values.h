/* The console commands for values. Their `ctx` is the struct peer, and they
 * return an exit status. */
#ifndef PEER_CONSOLE_VALUES_H
#define PEER_CONSOLE_VALUES_H

#include "io/admin/prompt.h"

int console_put(void *ctx, const struct prompt_request *q, struct buf *b);
int console_delete(void *ctx, const struct prompt_request *q, struct buf *b);
int console_rerun(void *ctx, const struct prompt_request *q, struct buf *b);
int console_complete(void *ctx, const struct prompt_request *q, struct buf *b);
/* Prints one line for --doctor, about the values that this edge has newer than
 * its full member. */
int console_newer_values(void *ctx, const struct prompt_request *q,
			 struct buf *b);
int console_values(void *ctx, const struct prompt_request *q, struct buf *b);
/* Prints one line for --doctor, with some of the keys for which the value hook
 * has failed. */
int console_failed_keys(void *ctx, const struct prompt_request *q,
			struct buf *b);
/* Prints one line for --doctor, with the files whose download lacks room or
 * makes no progress. */
int console_stuck_files(void *ctx, const struct prompt_request *q,
			struct buf *b);
/* Prints one line for --doctor, with the damaged or foreign databases that were
 * moved aside, and their total size. */
int console_moved_files(void *ctx, const struct prompt_request *q,
			struct buf *b);
/* Prints the path of DROPPED_FILE for --doctor, or an empty line if that file
 * does not exist. */
int console_dropped_writes(void *ctx, const struct prompt_request *q,
			   struct buf *b);
/* Prints what takes the most room among the values, deletions, files or
 * messages, whichever the request names. */
int console_largest(void *ctx, const struct prompt_request *q, struct buf *b);
int console_owner(void *ctx, const struct prompt_request *q, struct buf *b);
/* Lists the owners that this daemon signs for, for `doctor`. Unlike
 * console_owner, it prints nothing if there is no file of secrets. */
int console_check_owner(void *ctx, const struct prompt_request *q,
			struct buf *b);
/* Prints a key's value. With `waits`, a key is reported missing only after this
 * peer has received all values. */
int console_get(void *ctx, const struct prompt_request *key, bool waits,
		struct buf *b);

#endif
