/* The installer, which is the agent's main process. It never uses the network
 * or the library. Its child, the courier, brings releases and content, and is
 * not trusted. */
#ifndef DEPLOY_SERVE_H
#define DEPLOY_SERVE_H

#include "deploy/root/lifeline.h"

/* Recovers from a crash, and answers the courier until `stop_fd` is readable.
 * The paths are absolute. With the channel -1, it only recovers. The
 * responder gets a byte once it may begin. */
bool serve_courier(int channel, int responder, int stop_fd,
		   const struct lifeline *lifeline, const char *state);

#endif
