/* Checks the network key in a join file: whether the seeds accept it, and
 * whether it matches this machine's key. */
#ifndef PEER_SETUP_KEY_CHECK_H
#define PEER_SETUP_KEY_CHECK_H

#include "peer/setup/plan.h"

struct key_facts {
	/* How the seeds answered a handshake with the join file's key (`file`),
	 * and with this machine's key (`own`). Each key is tried on the seeds
	 * that are listed with it. `strangers` answered, but are no seeds. */
	struct votes {
		size_t accepted, refused, strangers;
	} file, own;
	/* This machine has a key file, which lacks the join file's key. */
	bool foreign;
	/* A key change notice on this machine has superseded the join file's
	 * key. */
	bool revoked;
	bool replaces; /* --update may replace this machine's primary key. */
};

enum key_verdict { KEY_FITS, KEY_REPLACES, KEY_OUTDATED, KEY_DIFFERS };

/* Decides whether the join file's key fits this machine, should replace its
 * key, is outdated, or conflicts with its key. */
enum key_verdict key_decide_verdict(const struct key_facts *f);
/* Tries the join file's key on the seeds, and plans to install it if this
 * machine's key is outdated. Returns false if the key cannot be used. */
bool key_check(struct plan *p);

#endif
