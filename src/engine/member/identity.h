/* Who this peer is beyond its address: a key of its own, made at the first
 * start and kept in [peer] state_dir. */
#ifndef MEMBER_IDENTITY_H
#define MEMBER_IDENTITY_H

#include "engine/member/member.h"

/* Opens me->state and fills in me->signer; without a state_dir both stay NULL.
 * Returns like member_open; *why must be empty. */
enum err MUST_CHECK identity_open(struct member *me, const struct profile *o,
				  struct buf *why);
/* What that would say, in *why, without making anything. A daemon that runs has
 * the state_dir for itself: that is no fault here. */
enum err MUST_CHECK identity_check(const struct profile *o, struct buf *why);
/* Whether this user can read the key in the state_dir. Takes no lock. */
bool identity_is_readable(const struct config *c);
void identity_close(struct member *me);

#endif
