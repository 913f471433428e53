/* A seed that runs inside of another program, without a control socket or HTTP.
 * It gets no SIGHUP, so it watches its key file itself. */
#ifndef SEED_EMBEDDED_H
#define SEED_EMBEDDED_H

#include "io/log/log.h"

struct seed;

/* Serves the entry `name` of [seeds]; may block in a name look-up. The
 * configuration and the log (may be NULL) outlive the seed. ERR_CONFIG, or a
 * failure of the system, with errno for ERR_SYSTEM; *why has the reason. */
enum err MUST_CHECK embedded_seed_start(struct seed **s, const struct config *c,
					const char *name, struct log *log,
					struct buf *why);
void embedded_seed_end(struct seed *s); /* NULL is fine */

#endif
