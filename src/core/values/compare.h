/* Finds out which records a neighbor lacks (R25), in up to four steps: the
 * totals of both tables, the sums of their buckets, in a large table those of
 * the cells in the buckets that differ, and the ids of the remaining records.
 *
 * The neighbor only ever states what it has, and its table only moves forward.
 * A lost or outdated statement thus costs traffic, and never a record. Pure. */
#ifndef CORE_VALUES_COMPARE_H
#define CORE_VALUES_COMPARE_H

#include "core/values/value_link.h"

/* Describes our table in an outgoing Sums frame. */
void compare_fill_sums(struct step *s, uint8_t slot, struct msg_sums *m);
/* Begins to compare our table with the neighbor's, which `m` describes. */
void compare_begin(struct step *s, uint8_t slot, const struct msg_sums *m);
/* Ends PHASE_UNASKED. Sends Get Ids if the neighbor may lack records, but waits
 * if the neighbor is to answer our Sums first. */
void compare_request_ids(struct step *s, uint8_t slot);
/* Starts the id lists that neighbors have requested, if it is their turn.
 * Returns the link that has lost its turn and needs new Sums, or LINK_NONE. */
uint8_t compare_start_id_lists(struct step *s);
/* Sends the neighbor the next part of the list of our record ids. */
void compare_send_ids(struct step *s, uint8_t slot);
/* Handles Get Ids, Get Cells and their replies. */
void compare_on_frame(struct step *s, uint8_t slot, const struct message *m);
/* Returns whether the neighbor may lack the record. */
bool compare_neighbor_may_lack(const struct step *s, uint8_t slot,
			       const struct value *v);

/* Frees the ids, and leaves the holdings empty. */
void neighbor_records_clear(struct neighbor_records *h);

#endif
