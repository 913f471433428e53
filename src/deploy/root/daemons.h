/* The seeds and peers of this machine, through their control sockets. */
#ifndef DEPLOY_DAEMONS_H
#define DEPLOY_DAEMONS_H

#include "deploy/root/keystore.h"

enum remedy { REMEDY_NONE, REMEDY_RELOAD, REMEDY_RESTART };

struct daemons {
	size_t current; /* with exactly the keys of the key file */
	size_t other;   /* with other keys, of an old release, or silent */
};

/* Counts the running daemons of a kind, "seed" or "peer", and applies the
 * remedy to those with other keys. Only services of systemd can be restarted.
 */
struct daemons daemons_check(const struct keystore *k, const char *kind,
			     enum remedy remedy);
/* Sends a command to each of them, and ignores the answers. */
void daemons_tell(const struct keystore *k, const char *kind,
		  const char *command);

#endif
