/* The plan for setting up a machine. It is completed and validated before
 * anything is written. Functions that return false leave the cause in `why`. */
#ifndef PEER_SETUP_PLAN_H
#define PEER_SETUP_PLAN_H

#include "base/keyring.h"
#include "io/os/dropins.h"
#include "io/settings/options.h"

#include <limits.h>
#include <sys/types.h>

struct plan {
	const struct options *options;
	struct config config;
	/* The drop-in files, whose settings are included in `config` and
	 * `before`. */
	struct dropins dropins;
	/* The network keys that this machine will use, and those in the join
	 * file. */
	struct keyring keys, join_keys;
	struct buf signers; /* the lines of signers in an invitation */
	/* Set up systemd services, rather than files for the current user. */
	bool system;
	uid_t uid; /* The owner for the key file, or -1 for the current user. */
	gid_t gid;
	char stem[PATH_MAX]; /* this program's path without the final "peer" */
	char config_path[PATH_MAX], key_path[PATH_MAX], join_path[PATH_MAX];
	bool new_config, new_key;
	/* join --update will overwrite this machine's outdated network key. */
	bool replaces_key;
	/* A running peer has loaded the newly written network key. */
	bool peer_has_key;
	bool new_seeds; /* --update changes [seeds] of an existing file */
	/* The existing configuration. It has no seeds if this is a new
	 * setup. */
	struct config before;
	/* For each seed of `before`: it runs on this machine, and is to be
	 * removed. */
	bool dropped[CONFIG_SEEDS_MAX];
	/* For each seed: init was given its host without a port. */
	bool portless[CONFIG_SEEDS_MAX];
	struct buf warnings; /* warnings to print, one per line */
	/* The text of the new configuration file, and of the file that it
	 * replaces. */
	struct buf config_text, old_text;
	/* For each seed of `config`: it runs on this machine. */
	bool local[CONFIG_SEEDS_MAX];
	/* For each seed: its address, if no local interface has it; NAT
	 * may still forward it here. */
	struct addr foreign[CONFIG_SEEDS_MAX];
	/* All seeds are on loopback, so no other machine can join. */
	bool loopback;
	struct buf why;
};

#endif
