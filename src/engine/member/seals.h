/* Verifies the signatures on a neighbor's records of owned keys, which only
 * their owner may write. This runs in the thread that reads the link, and
 * checks the signatures without holding node.mu. */
#ifndef MEMBER_SEALS_H
#define MEMBER_SEALS_H

#include "engine/member/member.h"

/* Allocates m->verified, which the caller frees: one flag for each record of an
 * owned key, set if the record is new and correctly signed. Bad signatures are
 * counted and logged. Returns false when out of memory. */
bool seals_verify(struct member *me, const struct addr *from,
		  struct msg_values *m);

#endif
