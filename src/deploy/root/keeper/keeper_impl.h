/* The keeper's state, for keeper.c and the tests' invariant checks. */
#ifndef DEPLOY_KEEPER_IMPL_H
#define DEPLOY_KEEPER_IMPL_H

#include "deploy/channel.h"
#include "deploy/root/keeper/fetch.h"
#include "deploy/root/mark.h"

struct keeper {
	int channel;
	struct keystore store;
	struct fetcher fetcher;
	struct keeper_reply reply;
	/* The run ID and the name of the local daemon. Both are empty until the
	 * courier has reported them. */
	char run[DECIMAL_MAX + 1];
	char name[ABOUT_NAME_MAX + 1];
	bool prepared; /* the key files are loaded and up to date */
	bool unsaved;  /* the list of known machine keys has unsaved entries */
	struct backoff review, restart;
	unsigned round; /* consecutive failed reviews of the local keys */
	uint64_t refusals;
	/* All seeds have been asked for a notice since a seed last refused this
	 * machine's network key. */
	bool searched;
	/* A local seed has yet to load the new network key. Once it has, it is
	 * told to drop the excluded machines. */
	bool switching;
	/* The configuration folder loses its changes at each boot, so only the
	 * signers in boot.signers will last. */
	bool forgets;
	/* For the report, as of the last review. */
	bool runs_seed, has_queue, has_dropped;
	struct mark_file boot;
	int64_t poll_ms;
	char warning[ERROR_MAX];
};

#endif
