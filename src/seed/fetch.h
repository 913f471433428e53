/* Reads the list of another seed. Blocks; any thread. */
#ifndef SEED_FETCH_H
#define SEED_FETCH_H

#include "io/transport/seed_talk.h"

struct fetch {
	const struct config *config;
	const struct greeting *greeting;
	/* The incarnation is 0 if the seed gives only addresses (0.1.0). */
	void (*take)(void *ctx, const struct member_record *m);
	void (*take_machine)(void *ctx, const struct member_record *m);
	void *ctx;
};

/* Passes on each member and machine. ERR_NOT_FOUND: the list was incomplete;
 * ERR_NETWORK; the errors of seed_talk. */
enum err MUST_CHECK fetch_list(const struct fetch *f,
			       const struct config_seed *seed, struct waker *w);

#endif
