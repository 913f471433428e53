#include "peer/printed.h"

#include "io/os/clock.h"
#include "io/os/state.h"
#include "io/os/thread.h"
#include "member/bookmark.h"
#include "member/hub.h"
#include "peer/stdio/output.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define PAUSE_MS 2 /* between writes: what a kill -9 has printed again */
#define RETRY_MS 2000

/* (c) constant, (p) mu, (m) main thread */
struct printed {
	struct mutex mu;
	int wake_fd;          /* (c) eventfd: pending is no longer empty */
	struct buf pending;   /* (p) ranges */
	struct checkpoint file; /* (m) */
	struct buf taken;     /* (m) ranges for the node, until it has them */
	int64_t next_ms; /* (m) */
	bool due;        /* (m) something is to be written at next_ms */
};

static void take_pending(struct printed *t)
{
	struct buf b;

	mutex_lock(&t->mu);
	b = t->pending;
	t->pending = (struct buf){ 0 };
	mutex_unlock(&t->mu);
	checkpoint_add_all(&t->file, &b);
	buf_free(&b);
}

/* --- its life ------------------------------------------------------------- */

enum err printed_open(struct peer *p, struct node_options *o)
{
	struct printed *t;

	if (!p->options->since_last)
		return ERR_OK;
	t = p->printed = calloc(1, sizeof *t);
	if (t == NULL)
		return ERR_NOMEM;
	mutex_init(&t->mu);
	t->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (t->wake_fd < 0)
		return ERR_SYSTEM;
	t->file = (struct checkpoint){ .state = p->checkpoint,
				       .verb = "printed",
				       .output_fd = p->out_fd };
	return bookmark_open(&t->file, &p->member, &t->taken, o);
}

void printed_begun(struct peer *p)
{
	if (p->printed != NULL)
		buf_free(&p->printed->taken);
}

void printed_note(struct peer *p, const struct range *r)
{
	struct printed *t = p->printed;
	bool first;

	mutex_lock(&t->mu);
	first = t->pending.len == 0;
	bookmark_note(&t->pending, r);
	mutex_unlock(&t->mu);
	if (first)
		(void)!eventfd_write(t->wake_fd, 1);
}

int printed_fd(const struct peer *p)
{
	return p->printed != NULL && !p->printed->due ? p->printed->wake_fd
						      : -1;
}

int printed_wait(const struct peer *p)
{
	return p->printed == NULL || !p->printed->due
		       ? -1
		       : clock_left(p->printed->next_ms);
}

void printed_look(struct peer *p)
{
	if (p->printed != NULL && sub_is_current(p->sub) &&
	    (p->attached || hub_stats(p->member.hub).current) &&
	    output_is_empty(p->output))
		p->printed->file.until = (uint64_t)clock_wall_ms();
}

void printed_go_on(struct peer *p, bool woken)
{
	struct printed *t = p->printed;
	eventfd_t count;

	if (t == NULL)
		return;
	t->due = t->due || woken;
	if (!t->due || clock_ms() < t->next_ms)
		return;
	(void)!eventfd_read(t->wake_fd, &count);
	take_pending(t);
	t->due = !checkpoint_flush(&t->file);
	t->next_ms = clock_ms() + (t->due ? RETRY_MS : PAUSE_MS);
}

void printed_end(struct peer *p)
{
	struct printed *t = p->printed;

	if (t == NULL)
		return;
	take_pending(t);
	checkpoint_close(&t->file);
	buf_free(&t->taken);
	mutex_destroy(&t->mu);
	if (t->wake_fd >= 0)
		close(t->wake_fd);
	free(t);
	p->printed = NULL;
}
