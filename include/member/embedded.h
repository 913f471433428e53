/* A member that runs inside of another program, with a thread for what bin/peer
 * does in its main loop: the state file, changed keys, and names that stand for
 * several seeds. */
#ifndef MEMBER_EMBEDDED_H
#define MEMBER_EMBEDDED_H

#include "member/member.h"

/* Opens and starts one; may block in name look-ups. The options are copied. sub
 * and log may be NULL, and stay the caller's. EXIT_DONE, or an exit status;
 * complain has the reason then. */
int embedded_start(struct member **me, const struct options *o, struct sub *sub,
		   struct log *log);
/* Leaves the network and frees the member, within 1.2 s. NULL is fine. */
void embedded_end(struct member *me);

#endif
