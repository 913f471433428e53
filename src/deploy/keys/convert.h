/* `deploy rekey --edge`: chooses the full members that become edges, and tells
 * the operator what they will no longer be able to do. */
#ifndef DEPLOY_CONVERT_H
#define DEPLOY_CONVERT_H

#include "deploy/keys/inquiry.h"

struct conversion {
	struct buf names; /* of the new edges, separated by commas */
	size_t refused;   /* selected machines that stay full members */
};

/* Applies --machine and --tag, and prints why a selected machine stays a full
 * member. Fails if they name an unknown machine, or select none, or if a server
 * has an older release. */
bool convert_choose(const struct inquiry *q, const struct arguments *a,
		    struct conversion *c);
/* Names the full members that `n` makes edges, and among them those whose
 * programs have published or written lately. */
void convert_announce(const struct inquiry *q, const struct key_notice *n);
/* After the change of the key, names the new edges that have messages or
 * writes which they can no longer deliver. Returns whether there are none. */
bool convert_check_leftovers(const struct inquiry *q,
			     const struct key_notice *n);
/* Returns the name of a new edge with queued messages, or NULL. */
const char *convert_find_queue(const struct key_survey *s,
			       const struct key_notice *n);

#endif
