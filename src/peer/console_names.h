/* The prompt's commands for reserved names. Their context is the struct peer.
 */
#ifndef PEER_CONSOLE_NAMES_H
#define PEER_CONSOLE_NAMES_H

#include "io/admin/prompt.h"

int console_identity(void *ctx, const struct prompt_request *q, struct buf *b);
int console_reserved(void *ctx, const struct prompt_request *q, struct buf *b);
/* For `doctor`: it also checks this machine's line. Without a file, it prints
 * nothing. */
int console_check_names(void *ctx, const struct prompt_request *q,
			struct buf *b);

#endif
