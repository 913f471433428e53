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
	struct dropins dropins;         /* are part of `config` and `before` */
	struct keyring keys, join_keys; /* to be used; of the join file */
	bool system; /* systemd services, instead of a user's own files */
	uid_t uid;   /* the owner of the key, or -1 */
	gid_t gid;
	char stem[PATH_MAX]; /* this program's path without the final "peer" */
	char config_path[PATH_MAX], key_path[PATH_MAX], join_path[PATH_MAX];
	bool new_config, new_key;
	bool replaces_key; /* join --update overwrites an outdated one */
	bool peer_has_key; /* a running peer has loaded the written one */
	bool new_seeds;    /* --update changes [seeds] of an existing file */
	struct config
		before; /* as that file has it; no seeds if there is none */
	bool dropped[CONFIG_SEEDS_MAX];      /* local seeds to be removed */
	bool portless[CONFIG_SEEDS_MAX];     /* --init got only their host */
	struct buf warnings;                 /* a line each */
	struct buf config_text, sample_text; /* the new and the replaced one */
	bool local[CONFIG_SEEDS_MAX];        /* the seeds on this machine */
	struct addr foreign[CONFIG_SEEDS_MAX]; /* see translated_address */
	bool loopback;                         /* no other machine can join */
	struct buf why;
};

#endif
