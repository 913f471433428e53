/* Dials: connect, send the Peer Request and wait for the Peer Reply, on threads
 * of me->dials, so that one dead address does not hold up the others. What
 * becomes of a dial is told to me->dialed. */
#ifndef MEMBER_DIALER_H
#define MEMBER_DIALER_H

#include "engine/member/member.h"

#define DIALS_AT_ONCE 8 /* the core never has more open */

/* EF_DIAL. Never blocks (it is called under node.mu). */
void dialer_dial(struct member *me, const struct effect *e);

#endif
