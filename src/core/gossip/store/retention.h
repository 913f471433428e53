/* Retention: what enters and leaves the store. The other headers of this folder
 * are containers, which do not depend on the state of gossip. */
#ifndef CORE_GOSSIP_RETENTION_H
#define CORE_GOSSIP_RETENTION_H

#include "core/gossip/state.h"

/* --- run_records.c: records of runs, and resuming from a checkpoint ------- */

/* The record of a run, made if need be; NULL when out of memory. */
struct origin *gossip_record(struct step *s, const struct identity *id);
void run_records_drop_messages(struct step *s, struct origin *r);
/* A new record: all of a run that began after the user was last here is wanted.
 */
void run_records_follow(struct step *s, struct origin *r);
/* What the user was given by earlier runs of this peer counts as taken. False
 * when out of memory. */
bool run_records_resume(struct step *s, const struct node_options *o);

/* --- settled.c: what all neighbors have ----------------------------------- */

/* The link has first .. last itself. */
void settled_note(struct origin *r, uint8_t slot, uint64_t first,
		  uint64_t last);
/* Messages were stored; they came by that link, or LINK_NONE. */
void settled_took(struct origin *r, uint64_t first, uint64_t last,
		  uint8_t slot);
void settled_link_down(struct step *s, uint8_t slot);
/* The link wants nothing of what is held: nothing is kept for it. */
void settled_waive(struct step *s, uint8_t slot);
/* A neighbor was lost or has stopped, and may come back. */
void settled_keep(struct step *s, bool has_store);
/* Nothing from .. to is held here, nor can it still come. */
bool settled_bridges(const struct origin *r, uint64_t from, uint64_t to);
/* The store is so large that neighbors should know what we have. */
bool settled_matters(const struct step *s);
/* Before a message is stored: instead of growing faster than history does the
 * store lets go of what is settled. */
void settled_make_room(struct step *s, const struct slice *v);

/* --- evict_by_age.c: messages that are over a week old -------------------- */

/* Evicts messages that are over a week old, as far as *v needs their room. */
void evict_by_age(struct step *s, const struct slice *v);

/* --- restore.c: the journal's contents ------------------------------------ */

void restore_step(struct step *s, const struct ev_restore *ev);

#endif
