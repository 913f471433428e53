/* The daemons that one round of questions found, and what each has answered.
 *
 * A peer is in it once somebody named it, and keeps its place. Pure but for
 * memory and the answers' counts; one thread at a time.
 */
#ifndef MAP_PICTURE_H
#define MAP_PICTURE_H

#include "map/ask.h"

#define PICTURE_MAX 4096
#define PICTURE_NONE PICTURE_MAX

/* Somebody to ask. */
struct target {
	struct answer *last; /* NULL: there was none */
	bool waits;          /* for its turn */
	bool asked;          /* a question is on its way */
};

struct peer_seen {
	struct target target;
	struct addr addr;
	uint16_t next;   /* of its chain, or PICTURE_NONE */
	uint64_t listed; /* by which seeds, a bit each; see picture_finish */
};

struct seed_seen {
	struct target target;
	struct config_seed seed;
};

struct picture {
	struct peer_seen *peers;
	size_t peer_count, peer_cap;
	uint16_t *chains; /* by a hash of the address; with the first peer */
	struct seed_seen *seeds;
	size_t seed_count;
	struct answer *own; /* of the seed that draws, or NULL */
	struct addr self;   /* of the peer that draws, or none */
	bool full;          /* more peers were named than there is room for */
	int64_t begun_ms, ended_ms; /* of the round; 0: not yet */
};

/* All zero is an empty one; so it is afterwards. */
void picture_free(struct picture *p);
/* False: no memory. */
bool picture_add_seed(struct picture *p, const struct config_seed *seed);
struct seed_seen *picture_find_seed(const struct picture *p,
				    const struct config_seed *seed);
/* Its place, or PICTURE_NONE. */
size_t picture_find(const struct picture *p, const struct addr *a);
/* The same, and puts it there if it is not; *fresh says so. PICTURE_NONE: there
 * is no room. Pointers to peers may be others afterwards. */
size_t picture_add(struct picture *p, const struct addr *a, bool *fresh);
/* The target's answer from now on, with a reference of its own. */
void picture_note(struct target *t, struct answer *a);
/* The View of somebody who answers; NULL: it does not. */
const struct msg_view *picture_view(const struct target *t);
/* Finds out which seeds list whom: before that is read. A seed that draws, and
 * is none of those of the configuration, becomes one. */
void picture_finish(struct picture *p);

#endif
