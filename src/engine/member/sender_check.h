/* Checks the name under which a machine sends, also this one (R33). */
#ifndef MEMBER_SENDER_CHECK_H
#define MEMBER_SENDER_CHECK_H

#include "engine/member/member.h"

/* Returns whether the identity `key` may use the name; if not, *why gets the
 * reason. Before it refuses, it may ask the seeds, so that a replacement counts
 * at once. Any thread that holds no lock. */
bool sender_may_use_name(const struct member *me, const char *name,
			 const char *key, struct buf *why);

#endif
