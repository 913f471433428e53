/* Asks one member whether it has the messages or the writes of a request. It
 * blocks. */
#ifndef QUERY_RECEIPT_H
#define QUERY_RECEIPT_H

#include "query/call.h"

/* Asks until the member has all of them, or until the deadline. Fills in *r, of
 * which `member` is set. */
void receipt_collect(struct caller *c, struct waker *w, struct result *r);

#endif
