/* The progress of a slow download, which keeps `push` waiting, and of a command. */
#ifndef DEPLOY_PROGRESS_H
#define DEPLOY_PROGRESS_H

#include "deploy/client/network.h"

#define KEY_PROGRESS "seedpeer.deploy.progress." /* MACHINE */

void progress_publish(seedpeer *p, const struct machine *m,
		      const struct release *r, uint64_t bytes);
/* Updates m->fetched, and returns whether it has grown. */
bool progress_read(const struct listing *l, struct machine *m,
		   const struct release *r);
/* Replaces the progress line on a terminal, with wrapping turned off. */
void progress_show(const char *line);

#endif
