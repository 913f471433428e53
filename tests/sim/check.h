/* What must always hold: the invariants of docs/rules.md.
 *
 * Cheap ones after every step, those about the whole network when it is quiet.
 * Some need to remember who told whom what; they are made for small networks,
 * or for all with --full-checks. The first breach is printed with the command
 * that repeats it, and ends the run.
 */
#ifndef SIM_CHECK_H
#define SIM_CHECK_H

#include "core/effect.h"

#include <stdbool.h>
#include <stdint.h>

#define CHECK_SMALL 200 /* peers */

struct check {
	bool tracking;      /* I2: what was told over each link */
	bool links_changed; /* in this step (I1) */
	uint64_t violations;
	uint64_t records, held, held_bytes; /* the most that a peer had */
};

struct sim;

void check_init(struct sim *s);
void check_failed(struct sim *s, const char *rule, const char *format, ...)
	PRINTF_LIKE(3, 4);

/* After every step: I1, I10, and a deadline in the future. */
void check_step(struct sim *s, uint32_t peer, const struct event *ev);
/* I2: that end of a connection knows that the other end has, or was sent or
 * told of, these messages; or what a Have lists. */
void check_linked(struct sim *s, uint32_t conn, unsigned side);
void check_told(struct sim *s, uint32_t conn, unsigned side, uint32_t number,
		uint32_t count);
void check_told_list(struct sim *s, uint32_t conn, unsigned side,
		     const struct message *m);
/* Does it hold that message in its store? */
bool check_holds(struct sim *s, uint32_t peer, uint32_t number);
bool check_held_since(struct sim *s, uint32_t peer, uint32_t number,
		      int64_t ms);
/* Returns the links from which the peer wants that message. */
link_set check_announcers(const struct sim *s, uint32_t peer, uint32_t number);
/* Returns the link that has owed the peer that message since before `ms`, or
 * LINK_NONE. */
uint8_t check_asked_since(const struct sim *s, uint32_t peer, uint32_t number,
			  int64_t ms);
bool check_owes_nothing(const struct sim *s, uint32_t peer, uint8_t slot);
/* Advances *v to the next seqs up to `last` that the peer does not want. */
bool check_next_unwanted(const struct sim *s, uint32_t peer, uint64_t last,
			 struct range *v);
/* Returns whether the peer's audit awaits the answers of its neighbors. */
bool check_inquires(const struct sim *s, uint32_t peer);
/* Does it take nothing because its output stands still? */
bool check_choked(const struct sim *s, uint32_t peer);
/* I7: a seed's list came; the first round is over. */
void check_list(struct sim *s, uint32_t peer, const struct msg_peer_list *l);
void check_joined(struct sim *s, uint32_t peer, const struct effect *e);
/* I8: that seed has removed that run after a check that began then. */
void check_removed(struct sim *s, uint32_t seed, const struct identity *id,
		   int64_t begun_ms);

/* Records of runs, and the store: within what the configuration says. */
void check_memory(struct sim *s);
/* R15: who was told that all he said is taken; it is. */
void check_taken(struct sim *s, uint32_t peer);

/* Nothing can have been evicted; nobody has ended but by leaving, and in no
 * network so small that all who had a message may leave before those who came
 * instead have asked for it. */
bool check_all_fits(const struct sim *s);
/* No record of a run had to go: who joins late can get all that is held. */
bool check_runs_fit(const struct sim *s);
bool check_all_leave(const struct sim *s);
/* Nobody wants anything any more. */
bool check_idle(const struct sim *s);
bool check_announcing(const struct sim *s); /* a Have is due at some peer */
uint64_t check_store_size(const struct slice *v);
link_set check_congested(const struct sim *s, uint32_t peer);
/* Returns the link that brings the peer that run, or LINK_NONE. */
uint8_t check_parent(const struct sim *s, uint32_t peer,
		     const struct identity *run);
/* When everybody has joined: I7. */
void check_after_join(struct sim *s);
/* When all is quiet: I2, I4, I5, I8, I9, and R10: no gap in silence. */
void check_quiet(struct sim *s);

#endif
