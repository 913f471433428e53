/* Checks and reloads the network keys of this machine's seeds and peers,
 * through their control sockets. */
#ifndef DEPLOY_DAEMONS_H
#define DEPLOY_DAEMONS_H

#include "deploy/root/keeper/keystore.h"

enum remedy { REMEDY_NONE, REMEDY_RELOAD, REMEDY_RESTART };

struct daemons {
	size_t current; /* daemons with exactly the keys of the key file */
	/* Daemons that have other keys, are too old or are silent. */
	size_t other;
	bool has_queue, has_dropped; /* see struct machine_report */
};

/* Counts the running daemons of a kind, "seed" or "peer". Those whose keys
 * differ from the key file are reloaded or restarted, as `remedy` says. Only
 * systemd services can be restarted. */
struct daemons daemons_check(const struct keystore *k, const char *kind,
			     enum remedy remedy);
/* Sends a command to each local daemon of a kind, and ignores the answers. */
void daemons_send_command(const struct keystore *k, const char *kind,
			  const char *command);

#endif
