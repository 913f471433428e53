/* The end of `peer connect` at the machine that lists the service. The overview
 * is in engine/member/carrier.h. */
#ifndef MEMBER_SERVICE_H
#define MEMBER_SERVICE_H

#include "engine/member/member.h"
#include "io/transport/talk.h"

/* Answers a Query with `connect`, and carries the stream until it ends. The
 * arguments are those of query_serve. The connection must then be closed. */
void service_connect(struct member *me, struct talk *t, struct conn *conn,
		     const struct msg_query *q, int64_t invited_ms);

#endif
