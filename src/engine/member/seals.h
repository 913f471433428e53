/* Verifies the owned records that a neighbor has sent, on the thread that reads
 * its link and without node.mu. */
#ifndef MEMBER_SEALS_H
#define MEMBER_SEALS_H

#include "engine/member/member.h"

/* Sets m->verified, which the caller frees. Refused records are counted and
 * logged. Returns false when out of memory. */
bool seals_verify(struct member *me, const struct addr *from,
		  struct msg_values *m);

#endif
