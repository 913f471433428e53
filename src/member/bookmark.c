#include "member/bookmark.h"

#include "core/consumer/replay.h"
#include "io/os/clock.h"

#define FILE_NAME "printed"
#define SHARED_NAME "printed.shared"
#define LOCK_NAME "printed.lock"
#define LIST_MAX (UINT64_C(4) << 20) /* bytes */

enum err bookmark_recall(struct member *me, struct buf *why)
{
	enum err e;

	if (me->reserved.state_dir)
		return ERR_OK;
	e = state_open(&me->state, me->config->peer.state_dir, why);
	if (e != ERR_OK)
		return e;
	memory_open(me);
	state_close(me->state);
	me->state = NULL;
	return ERR_OK;
}

enum err bookmark_lock(struct state **out, const struct member *me,
		       struct buf *why)
{
	return state_share(out, me->config->peer.state_dir, LOCK_NAME, why);
}

/* Skips the messages of the reader's previous run, even if that run kept no
 * checkpoint. */
static void add_own(struct checkpoint *t, const struct member *me,
		    const struct identity *self)
{
	struct range own = { *self, 1, SEQ_MAX };
	const struct facts *last = &me->memory.last;

	/* The last run in a directory that a daemon uses was the daemon's. */
	if (me->reserved.state_dir)
		(void)!state_append(t->state, SHARED_NAME, "", 0);
	if (last->port == 0 || last->published == 0 ||
	    state_has(t->state, SHARED_NAME))
		return;
	own.run.incarnation = last->incarnation;
	if (last->port != me->bound.port)
		own.run.addr.port = last->port;
	checkpoint_add(t, &own);
}

enum err bookmark_open(struct checkpoint *t, const struct member *me,
		       struct buf *ranges, struct node_options *o)
{
	uint64_t now_ms = (uint64_t)clock_wall_ms();

	t->name = FILE_NAME;
	t->log = &me->log;
	/* An incarnation is ahead of a clock that was set back. */
	t->since = o->self.incarnation < now_ms ? o->self.incarnation : now_ms;
	add_own(t, me, &o->self);
	return checkpoint_open(t, ranges, o);
}

void bookmark_note(struct buf *ranges, const struct range *r)
{
	if (range_list_extend(ranges, r))
		return;
	if (ranges->len < LIST_MAX)
		buf_add(ranges, r, sizeof *r);
	else
		ranges->failed = true;
}
