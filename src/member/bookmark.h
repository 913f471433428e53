/* The checkpoint of a reader. --since-last and the library's since_last use the
 * same files, so that either can continue where the other stopped. */
#ifndef MEMBER_BOOKMARK_H
#define MEMBER_BOOKMARK_H

#include "delivery/checkpoint.h"
#include "member/member.h"

/* For a client: reads from the state_dir which run was its own last one. On
 * failure of this and the next function, *why has the reason. */
enum err MUST_CHECK bookmark_recall(struct member *me, struct buf *why);
/* The lock is separate, so that a daemon can use the same directory. */
enum err MUST_CHECK bookmark_lock(struct state **out, const struct member *me,
				  struct buf *why);
/* As checkpoint_open. The caller has set state, verb and output_fd of *t, and
 * o->self. */
enum err MUST_CHECK bookmark_open(struct checkpoint *t, const struct member *me,
				  struct buf *ranges, struct node_options *o);
/* Adds to a list of struct range, extending a recent entry if possible. A full
 * list drops it and sets `failed`; those messages are delivered again. */
void bookmark_note(struct buf *ranges, const struct range *r);

#endif
