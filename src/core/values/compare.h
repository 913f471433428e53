/* Finds out which records a neighbor lacks (R25), in up to four steps: the
 * totals of both tables, the sums of their buckets, in a large table those of
 * the cells in the buckets that differ, and the ids of the remaining records.
 *
 * The neighbor only ever states what it has, and its table only moves forward.
 * A lost or outdated statement thus costs traffic, and never a record. Pure. */
#ifndef CORE_VALUES_COMPARE_H
#define CORE_VALUES_COMPARE_H

#include "core/values/value_link.h"

/* Fills in the state of the table, in the form that the link understands. */
void compare_describe(struct step *s, uint8_t slot, struct msg_sums *m);
/* Begins a comparison with the table that these Sums describe. */
void compare_begin(struct step *s, uint8_t slot, const struct msg_sums *m);
/* Ends the phase PHASE_UNASKED, unless the link has to wait. */
void compare_ask(struct step *s, uint8_t slot);
/* Begins the wanted lists that may begin. Returns the link that has lost its
 * turn, and has to be sent new Sums; or LINK_NONE. */
uint8_t compare_schedule(struct step *s);
/* Sends the next part of a list that has begun. */
void compare_list(struct step *s, uint8_t slot);
/* Handles Get Ids, Get Cells and their replies. */
void compare_on_frame(struct step *s, uint8_t slot, const struct message *m);
/* Returns whether the neighbor may lack the record. */
bool compare_is_needed(const struct step *s, uint8_t slot,
		       const struct value *v);

/* Frees the ids, and leaves the holdings empty. */
void holdings_clear(struct holdings *h);

#endif
