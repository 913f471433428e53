/* Implements [hooks] replay = survivors: after a restart, the hook runs again
 * for a handled message only if a neighbor that stayed up announces it
 * (seedpeer.ini(5)). Other handled messages are "retired", and never replayed.
 *
 * A survivor is a peer process that this daemon was linked to, or handled a
 * message from, before the restart. No clocks are compared. The caller holds
 * feed.mu, except for survivors_open and survivors_close. */
#ifndef HOOKS_SURVIVORS_H
#define HOOKS_SURVIVORS_H

#include "engine/delivery/checkpoint.h"
#include "engine/member/hub/hub.h"

struct survivors;

/* Loads the saved state, and starts to observe which messages neighbors
 * announce. `like` is the template for the checkpoint files, and `handled` a
 * range set. With from_now the announcements are already over, so no message is
 * retired. Returns ERR_NOMEM on failure. */
enum err MUST_CHECK survivors_open(struct survivors **out, struct hub *hub,
				   const struct checkpoint *like,
				   const struct buf *handled, bool from_now);
/* Returns whether the hook is to run for this single message. */
bool survivors_allow_message(struct survivors *s, const struct range *message);
/* Dials former neighbors once, if only new peers announce handled messages.
 * Returns whether to wait for them. `dialing` says that a dial is pending. */
bool survivors_dial_former(struct survivors *s, int64_t now_ms, bool dialing);
/* Saves the current neighbors. The first save also excludes from future replays
 * the messages that no survivor has announced, so call it only after the
 * backlog has arrived. */
void survivors_save(struct survivors *s);
/* Closes the files and frees the state. Accepts NULL. */
void survivors_close(struct survivors *s);

#endif
