/* Keeps the table of values equal to those of the neighbors (R25).
 *
 * Each link has a position in the table's order of changes, and is sent what
 * follows as it drains. A neighbor's Sums set that position: to the end if its
 * table is equal, and otherwise to the beginning, from where the buckets that
 * differ are sent. Pure. */
#ifndef CORE_VALUES_EXCHANGE_H
#define CORE_VALUES_EXCHANGE_H

#include "core/neighbors/neighbors.h"
#include "core/value_table.h"
#include "core/value_verdict.h"

struct value_link {
	/* Sending: */
	bool ready;        /* its Sums have arrived */
	bool overflowed;   /* frames may be lost; start again when drained */
	bool complete;     /* as its Sums said */
	uint64_t answers;  /* the round that is being answered, or 0 */
	uint64_t start;    /* the table's serial when its Sums arrived */
	uint64_t position; /* changes up to this serial were dealt with */
	uint64_t asked;    /* it was asked to acknowledge this serial */
	uint64_t sent;     /* the number of the last frame */
	size_t queued;     /* bytes since the link last drained */
	/* Receiving: */
	uint64_t round;    /* of the last Sums that it was sent */
	uint64_t received; /* the number of its last frame */
	bool awaited;      /* that round has not been answered yet */
	bool mute;         /* it will not be, as its Sums said */
	bool refused;      /* of its table, likewise */
	bool owes;         /* it has sent records that were refused */
	bool lacking;      /* records of that round or later were not stored */
	struct hash sums[VALUE_BUCKETS];
};

struct exchange {
	struct value_table table;
	struct value_link links[LINK_SLOTS];
	uint64_t taken; /* a neighbor has all local writes up to this serial */
	bool full;      /* records are being refused for lack of room */
	bool informed;  /* in this run, a neighbor has sent all that it had */
	size_t owing;   /* links that have had `owes`, including ended ones */
	int64_t due_ms; /* of the next tick */
	struct addr enrolled; /* the address that enroll.c has last checked */
};

/* Returns NULL when out of memory. */
struct exchange *exchange_new(uint64_t secret);
void exchange_free(struct exchange *x);
struct value_outlook exchange_outlook(const struct step *s,
				      const struct value_setting *setting);

/* These do nothing in a node without values. */
void exchange_link_up(struct step *s, uint8_t slot);
void exchange_link_full(struct step *s, uint8_t slot);
void exchange_link_drained(struct step *s, uint8_t slot);
/* Handles Sums and Values. */
void exchange_on_frame(struct step *s, uint8_t slot, const struct message *m);
/* Passes on the changes of the table, and tells the shell of them. */
void exchange_changed(struct step *s);
/* doubtful: there may be members that have not been heard. */
void exchange_tick(struct step *s, bool doubtful);

#endif
