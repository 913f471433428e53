/* One list of members, merged from the lists of the seeds (docs/rules.md).
 *
 * The caller puts the roster's questions to the seeds and dials the peers that
 * it names. Seeds are numbered from 0 to 63. Pure; the caller serializes
 * access.
 */
#ifndef CORE_ROSTER_H
#define CORE_ROSTER_H

#include "wire/message.h"

#define ROSTER_POLL_MS 500      /* between two questions to a seed */
#define ROSTER_OLD_POLL_MS 1000 /* a seed without pages logs each of them */
#define ROSTER_RECHECK_MS 10000 /* between two dials of an unclear run */
/* A run that no seed lists has this long to register again: a default lease. */
#define ROSTER_GRACE_MS 180000
#define ROSTER_FORGET_MS 600000 /* a dead run is remembered this long */

/* Receives a member whose state is LISTED, LEFT or DEAD. Its incarnation is 0
 * if that is unknown. */
typedef void roster_taker(void *ctx, const struct member_record *m);

struct roster_host {
	void *ctx;
	roster_taker *changed; /* a join or a death */
	/* Begins to dial; roster_dialed follows later. Returns false if it
	 * cannot dial now. */
	bool (*dial)(void *ctx, const struct identity *id);
	uint64_t salt; /* random */
	bool current;  /* the members of the first lists count as joins */
	/* Only runs with its name or address are asked for; or NULL. Lost
	 * changes then go unnoticed, so the roster is for one reading. */
	const struct member_record *only;
};

enum roster_outcome {
	ROSTER_ANSWERED,
	ROSTER_REFUSED, /* nothing listens there */
	ROSTER_SILENT,
	ROSTER_UNTRIED /* a failure on this side */
};

struct roster;

struct roster *roster_new(const struct roster_host *host); /* or NULL */
void roster_free(struct roster *r);

struct msg_get_peer_list roster_question(const struct roster *r, unsigned seed);
/* Takes the answer to that question. *pause_ms: until the next one; 0 while the
 * seed has more to say. ERR_SYNTAX, ERR_NOMEM, ERR_FULL; ERR_TOO_LONG: a seed
 * without pages has more peers than fit in one answer. */
enum err MUST_CHECK roster_answer(struct roster *r, unsigned seed,
				  const struct msg_peer_list *list,
				  int64_t now_ms, int64_t *pause_ms);
/* Notes that the seed gave no usable answer. */
void roster_no_answer(struct roster *r, unsigned seed);
/* Forgets the seeds' lists, so that their numbers can be reassigned. The
 * members stay. */
void roster_forget_seeds(struct roster *r);

/* Begins the dials that are due, and forgets old deaths. O(runs). */
void roster_tick(struct roster *r, int64_t now_ms);
/* Takes the result of a dial. `found` is the run that answered, if any. */
void roster_dialed(struct roster *r, const struct identity *id,
		   enum roster_outcome outcome, const struct identity *found);
size_t roster_dials(const struct roster *r); /* under way */

/* Calls `take` (may be NULL) for each live member, and returns their number. */
size_t roster_each(const struct roster *r, roster_taker *take, void *ctx);

#endif
