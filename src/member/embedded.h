/* A member that runs inside of another program. */
#ifndef MEMBER_EMBEDDED_H
#define MEMBER_EMBEDDED_H

#include "member/member.h"

/* Completes the options of the node. Returns like embedded_start. */
typedef int embedded_prepare(void *ctx, struct node_options *node);

/* Opens and starts it; may block in name look-ups. EXIT_DONE, or an exit
 * status; complain has the reason then. */
int embedded_start(struct member *me, const struct options *o,
		   embedded_prepare *prepare, void *ctx);
/* Leaves the network and frees the member, within 1.2 s. Idempotent. */
void embedded_end(struct member *me);
/* The same, but stops waiting for the neighbors at the deadline. */
void embedded_end_by(struct member *me, int64_t deadline_ms);

#endif
