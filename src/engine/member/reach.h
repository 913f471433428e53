/* Tests whether new connections to the network and from it work. Links prove
 * nothing, because they survive a new firewall. */
#ifndef MEMBER_REACH_H
#define MEMBER_REACH_H

#include "engine/member/report.h"
#include "wire/message.h"

/* Runs the command `reach`. It asks seeds, and then neighbors, to call back.
 * `reach relay` first makes this peer relayed, if it may be (R28). */
int reach_report(void *member, const struct prompt_request *q, struct buf *b);
/* Tests in the background whether a peer that has resumed its relayed address
 * can be dialed by now, and then gives it its direct address (R28). */
enum err MUST_CHECK reach_retest(struct member *me);
/* Runs that test once, for any relayed peer, unless such a call is running. */
void reach_retest_now(struct member *me, struct waker *w);
/* Counts a connection that began with Liveliness, if another host made it.
 * probe: it came to the port with a nonce, which only a seed's dial has. */
void reach_note_call(struct member *me, const struct addr *remote, bool probe);
/* Calls back if a neighbor asks for that. Returns false for other messages. */
bool reach_call_back(struct member *me, const struct message *m,
		     struct waker *w);

#endif
