/* The reading side of a link: takes what the socket has, decodes it outside of
 * any lock, and hands it to the hub in batches. Ends with the link. */
#ifndef MEMBER_READER_H
#define MEMBER_READER_H

#include "io/transport/link.h"
#include "io/transport/talk.h"
#include "engine/member/member.h"

/* A link over the connection of a talk; who the neighbor says it is. */
struct link *reader_link(struct member *me, struct talk *t,
			 const struct identity *who, const char *about);
/* There is no thread for this link: says Bye and why in the log. */
void reader_give_up(struct member *me, struct link *l);
/* Of a stranger that was not accepted: sends the answer, reads what still
 * comes to nobody, and closes. */
void reader_refuse(struct link *l);
/* Reads until the end, in the calling thread. The link is closed afterwards,
 * its descriptor not. */
void reader_run(struct member *me, struct link *l);
/* The same as the serve function of an adopted connection; arg is the link,
 * whose reference it takes over. */
struct conn;
void reader_serve(void *arg, struct conn *c);

#endif
