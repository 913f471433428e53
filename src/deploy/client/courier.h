/* The unprivileged process of the agent. It takes releases and content from the
 * daemon to the root process, and publishes the results. */
#ifndef DEPLOY_COURIER_H
#define DEPLOY_COURIER_H

#include <stdbool.h>

/* Prints which new connections of the daemon work; see pure/contact.h.
 * `indirect` first makes the daemon use the relay. */
bool courier_probe(const char *config, bool indirect);
/* Works until the root process or the keeper closes its channel. */
void courier_run(int channel, int keeper, const char *config,
		 const char *state);

#endif
