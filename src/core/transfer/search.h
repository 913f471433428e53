/* Decides whom to ask for a file, and when (R29). A round asks the neighbors.
 * If they supply nothing, it goes on to the writer and some other machines.
 * It also orders the files. Pure. */
#ifndef CORE_SEARCH_H
#define CORE_SEARCH_H

#include "base/rng.h"
#include "core/event.h"

#define SEARCH_OTHERS 4 /* random machines in a round, beside the writer */

enum search_step {
	SEARCH_WAIT,      /* until due_ms, or the end of a connection */
	SEARCH_DIAL,      /* the address that was returned */
	SEARCH_NEIGHBORS, /* pass them to search_add */
	SEARCH_MACHINES   /* likewise the writer and the other machines */
};

/* Zero-initialize it. */
struct search {
	struct addr queue[LINK_SLOTS];
	unsigned queued;
	enum search_step stage; /* the last of the two lists; or SEARCH_WAIT */
	unsigned failures;      /* rounds since a source has delivered */
	unsigned changes;       /* of the only source on a slow line */
	bool company;           /* a neighbor has said that it fetches too */
	bool misled;         /* wrong bytes came since SEARCH_MACHINES */
	int64_t round_ms;    /* when the last round began */
	int64_t due_ms;      /* of the next round */
	int64_t progress_ms; /* the last received byte, or the start */
	int64_t rtt_ms;      /* to the source of that byte */
	int64_t stall_ms;    /* how long to rely on the neighbors alone */
};

/* What the caller knows about the download. */
struct search_facts {
	int64_t now_ms;
	unsigned connections, unanswered; /* the latter among the former */
	size_t machines;
	bool fast;    /* see line_is_fast */
	bool awaited; /* a user is waiting */
};

/* *budget_ms is shared by all files. It limits the rounds of those that have
 * long been without a source, because there may be thousands; 0 refills it. */
enum search_step search_next(struct search *s, const struct search_facts *f,
			     int64_t *budget_ms, struct rng *rng,
			     struct addr *out);
void search_add(struct search *s, const struct addr *a);
/* Records the end of a connection that has delivered correct bytes. */
void search_succeeded(struct search *s);
/* Tells whether the only source on a slow line has had its turn: the source
 * may be what is slow. */
bool search_wants_change(struct search *s, int64_t drawing_ms);
/* Returns when a search has its next step. */
int64_t search_due_ms(const struct search *s, bool awaited, int64_t budget_ms);
/* Orders searches that have failed before. */
bool search_precedes(const struct search *a, const struct search *b);

/* Orders the other files: awaited ones go first, and then the smallest. */
static inline uint64_t search_rank(bool awaited, uint64_t size)
{
	return awaited ? size : size + FILE_BYTES_MAX + 1;
}

#endif
