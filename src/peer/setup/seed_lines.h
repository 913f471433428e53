/* Replaces the seeds in the text of a configuration, for --update. */
#ifndef PEER_SETUP_SEED_LINES_H
#define PEER_SETUP_SEED_LINES_H

#include "config/config.h"

/* Names the seeds of `wanted`. One that `old` has keeps its name, and so its
 * unit and its saved list. */
void seed_lines_name(const struct config *old, struct config *wanted);
/* Appends the text of `old`, with the seeds of `wanted`. All other lines stay
 * as they are. */
void seed_lines_replace(const struct buf *text, const struct config *old,
			const struct config *wanted, struct buf *out);

#endif
