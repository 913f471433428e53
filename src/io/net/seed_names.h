/* One name in [seeds] may stand for several seeds: a headless service, or a name
 * with an address record for each. The configuration has an entry for each of
 * them then, and at each question it is looked up which address that is. A name
 * with one address of each family is one seed that has both.
 *
 * Any thread; a configuration is the caller's.
 */
#ifndef IO_SEED_NAMES_H
#define IO_SEED_NAMES_H

#include "config/config.h"
#include "io/net/lookup.h"

/* Where to ask that seed, an address of the family of `own` first. *count: for
 * how many seeds the name stands; 0 if it cannot be looked up. ERR_NOT_FOUND,
 * too, if they are fewer than they were. As lookup, which may block. */
enum err MUST_CHECK seed_names_look_up(const struct config_seed *seed,
				       const struct addr *own, struct waker *w,
				       struct addr out[SOCK_RESOLVE_MAX],
				       size_t *n, size_t *count);
/* Gives c so many entries for the name of that one, as far as there is room. */
void seed_names_spread(struct config *c, const struct config_seed *seed,
		       size_t count);
/* The same for all names, looked up now. */
void seed_names_spread_all(struct config *c);
/* Returns whether a seed of c has an address in common with one in a list from
 * config_seeds_print. It looks up the names of both, and may block. */
bool seed_names_meet(const struct config *c, const char *list);

#endif
