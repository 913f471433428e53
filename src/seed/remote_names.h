/* The operator's commands for the holders of names (R33). They exist only on a
 * seed's control socket. `seed` is a struct seed. */
#ifndef SEED_REMOTE_NAMES_H
#define SEED_REMOTE_NAMES_H

#include "io/admin/prompt.h"

int remote_holders(void *seed, const struct prompt_request *q, struct buf *out);
int remote_replace(void *seed, const struct prompt_request *q, struct buf *out);
int remote_free(void *seed, const struct prompt_request *q, struct buf *out);

#endif
