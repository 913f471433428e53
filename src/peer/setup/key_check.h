/* Checks the key of a join file against the seeds and this machine's key. */
#ifndef PEER_SETUP_KEY_CHECK_H
#define PEER_SETUP_KEY_CHECK_H

#include "peer/setup/plan.h"

struct key_facts {
	struct votes {
		size_t accepted, refused, strangers;
	} file, own;   /* on each key, by the seeds that are listed with it */
	bool foreign;  /* the key file exists, and lacks the join file's key */
	bool revoked;  /* this machine's notice has replaced the file's key */
	bool replaces; /* --update may replace the machine's first key */
};

enum key_verdict { KEY_FITS, KEY_REPLACES, KEY_OUTDATED, KEY_DIFFERS };

enum key_verdict key_judge(const struct key_facts *f);
/* Asks the seeds, and plans a new key if the machine's own is outdated. */
bool key_check(struct plan *p);

#endif
