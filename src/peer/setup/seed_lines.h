/* Replaces the seeds in the text of a configuration, for --update. */
#ifndef PEER_SETUP_SEED_LINES_H
#define PEER_SETUP_SEED_LINES_H

#include "config/config.h"

/* Gives each seed of `wanted` a name. A seed that is also in `old` keeps its
 * name, and thus its systemd unit and its saved peer list. */
void seed_lines_assign_names(const struct config *old, struct config *wanted);
/* Copies `text`, the file from which `old` was read, to *out, with its seeds
 * replaced by those of `wanted`. All other lines stay unchanged. */
void seed_lines_replace(const struct buf *text, const struct config *old,
			const struct config *wanted, struct buf *out);

#endif
