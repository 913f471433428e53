/* Asks one member whether it has the messages or the writes of a request, or
 * has applied them. It blocks. */
#ifndef QUERY_RECEIPT_H
#define QUERY_RECEIPT_H

#include "query/call.h"

/* Shared by receipt_collect and the thread that waits for it. */
struct pursuit {
	atomic_bool unreached; /* the last dial has failed */
	atomic_bool moved;     /* its machine has answered elsewhere; give up */
};

/* Asks until the member has all of them, or until the deadline. Fills in *r, of
 * which `member` is set. */
void receipt_collect(struct caller *c, struct waker *w, struct pursuit *p,
		     struct result *r);
/* Asks for the value hook's state, and again while that is pending, up to
 * until_ms. Fills in *r likewise. In a group, it skips r->passed keys. */
void receipt_applied(struct caller *c, struct waker *w, int64_t until_ms,
		     struct result *r);
/* Waits until something answers at the last address of an absent machine, but
 * no longer than the request repeats. */
void receipt_await_return(struct caller *c, struct waker *w,
			  const struct member_record *m);

#endif
