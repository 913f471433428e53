/* Rebuilds a seed's list at start (docs/rules.md, "Restarting a seed").
 *
 * The saved list and the other seeds' lists supply candidates. A candidate is
 * listed only after it has answered as the same run.
 */
#ifndef SEED_RECOVERY_H
#define SEED_RECOVERY_H

#include "seed/seed.h"

/* Sets s->recovery, which must be stopped and joined even after an error. The
 * functions below accept a NULL recovery. ERR_NOMEM, ERR_SYSTEM. */
enum err MUST_CHECK recovery_start(struct seed *s, const char *name);
void recovery_stop(struct recovery *r);
void recovery_join(struct recovery *r); /* saves the list and frees r */

/* Dials some of the recovered peers that have not registered yet: they may
 * leave without telling this seed. Called by the sweeper. */
void recovery_recheck(struct recovery *r);

/* The caller of these two holds registry.mu. */
bool recovery_is_incomplete(const struct recovery *r);
/* Notes that a run which was not listed has registered. */
void recovery_note_join(struct recovery *r, const struct msg_register *reg);

#endif
