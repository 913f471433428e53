/* Implements [hooks] replay = survivors: a handled message runs again only if
 * a neighbor that stayed up announces it (seedpeer.ini(5)).
 *
 * A survivor is a run that an earlier run of this daemon was linked to, or
 * handled a message of. No clocks are compared. Calls need feed.mu, except for
 * the first and the last. */
#ifndef HOOKS_SURVIVORS_H
#define HOOKS_SURVIVORS_H

#include "engine/delivery/checkpoint.h"
#include "engine/member/hub/hub.h"

struct survivors;

/* Loads the files and starts to read the neighbors' inventories. `like` is the
 * template for the files, and `handled` a range set. from_now: the inventories
 * have passed, so nothing is retired. ERR_NOMEM. */
enum err MUST_CHECK survivors_open(struct survivors **out, struct hub *hub,
				   const struct checkpoint *like,
				   const struct buf *handled, bool from_now);
/* Returns whether the hook is to run for this single message. */
bool survivors_allow(struct survivors *s, const struct range *message);
/* Dials former neighbors once, if only other peers announce handled messages.
 * Returns whether to wait for them. dialing: a dial was pending just before. */
bool survivors_seek(struct survivors *s, int64_t now_ms, bool dialing);
/* Saves the current neighbors. The first time, it retires the messages that no
 * survivor has announced, so call it only after the backlog has arrived. */
void survivors_save(struct survivors *s);
/* Frees it. NULL is fine. */
void survivors_close(struct survivors *s);

#endif
