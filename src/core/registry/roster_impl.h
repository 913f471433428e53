/* Shared by roster.c, which decides whether a run lives, and roster_read.c,
 * which keeps the place in each seed's list. A set of seeds has a bit for each.
 */
#ifndef CORE_ROSTER_IMPL_H
#define CORE_ROSTER_IMPL_H

#include "config/config.h"
#include "core/registry/roster.h"
#include "core/tables/index.h"
#include "core/tables/slab.h"

enum read_phase {
	READ_PAGES,
	READ_HISTORY, /* older changes: deaths that other seeds may have missed
		       */
	READ_NEWS
};

struct bookmark {
	enum read_phase phase;
	uint32_t after;
	uint64_t incarnation; /* of the seed */
	uint64_t since;
	uint64_t covered; /* changes that had happened at the first page */
};

struct roster {
	struct roster_host host;
	struct slab runs;
	struct index by_addr;
	struct bookmark bookmarks[CONFIG_SEEDS_MAX];
	uint64_t tried; /* seeds whose first reading has ended or failed */
	uint64_t up;    /* seeds whose list is known and current */
	uint64_t old;   /* seeds without pages */
	bool begun;     /* a list has been read whole */
	bool quiet;     /* reading a first list: report no joins or deaths */
	int64_t now_ms;
	size_t dials;
	int64_t recheck_ms;    /* no routine dials before this */
	uint32_t recheck_slot; /* the next run that they consider */
};

/* ERR_NOMEM, ERR_FULL. */
enum err MUST_CHECK roster_take_record(struct roster *r, uint64_t seed,
				       const struct member_record *m);
enum err MUST_CHECK roster_take_address(struct roster *r, uint64_t seed,
					const struct addr *a);
/* Enclose the reading of a seed's whole list. Runs that the seed no longer
 * names count as dropped. */
void roster_list_begins(struct roster *r, uint64_t seed);
void roster_list_ends(struct roster *r, uint64_t seed);
/* Forgets the lists of these seeds, without declaring their runs dead. */
void roster_lists_lost(struct roster *r, uint64_t seeds);

#endif
