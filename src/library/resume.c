#include "library/resume.h"

#include "io/os/clock.h"
#include "io/os/complain.h"
#include "library/events.h"
#include "library/failure.h"
#include "member/bookmark.h"
#include "member/hub.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define TEND_MS 100

/* The buffers hold struct range. Lock order: file_mu, the events' locks, mu. */
struct resume {
	struct parts *parts;
	struct buf taken; /* by earlier runs */
	int64_t next_ms;  /* of resume_tend */

	struct mutex file_mu;
	struct checkpoint file;

	struct mutex mu;     /* guards the rest */
	struct buf skipped;  /* the program's own messages, and other topics */
	struct buf received; /* since the last commit */
	bool uncommitted;    /* any event, including a loss without numbers */
};

static void note_skipped(void *ctx, const struct range *range)
{
	struct resume *r = ctx;

	mutex_lock(&r->mu);
	bookmark_note(&r->skipped, range);
	mutex_unlock(&r->mu);
}

/* Neighbors may still have the messages that a member's own store evicted, so
 * such a gap stays out of the checkpoint. */
static void note_event(void *ctx, const struct sub_event *e)
{
	struct resume *r = ctx;
	struct range range = e->range;
	bool final = e->kind == SUB_GAP &&
		     !(e->evicted && endpoint_is_member(r->parts->endpoint));

	if (e->kind == SUB_SKIPPED) {
		note_skipped(r, &range);
		return;
	}
	if (e->kind == SUB_MESSAGES)
		range.last = range.first;
	mutex_lock(&r->mu);
	r->uncommitted = true;
	if (e->kind == SUB_MESSAGES || final)
		bookmark_note(&r->received, &range);
	mutex_unlock(&r->mu);
}

static enum err open_file(struct parts *parts, struct node_options *node,
			  struct buf *why)
{
	struct resume *r = calloc(1, sizeof *r);
	enum err e;

	if (r == NULL)
		return ERR_NOMEM;
	parts->resume = r;
	r->parts = parts;
	r->file = (struct checkpoint){ .verb = "received", .output_fd = -1 };
	mutex_init(&r->file_mu);
	mutex_init(&r->mu);
	parts->member.observer =
		(struct observer){ .ctx = r, .published = note_skipped };
	events_observe(parts->events, note_event, r);
	e = bookmark_lock(&r->file.state, &parts->member, why);
	if (e == ERR_OK)
		e = bookmark_open(&r->file, &parts->member, &r->taken, node);
	return e == ERR_OK ? sub_resume(events_sub(parts->events), node) : e;
}

int resume_as_member(void *handle, struct node_options *node)
{
	seedpeer *p = handle;
	struct buf why = { 0 };
	enum err e;

	if (!p->options.since_last || p->parts.resume != NULL)
		return EXIT_DONE;
	e = open_file(&p->parts, node, &why);
	if (e != ERR_OK)
		complain("peer: %s\n",
			 why.len > 0 ? buf_said(&why) : err_text(e));
	buf_free(&why);
	if (e == ERR_NOMEM)
		return EXIT_FAILED;
	return e == ERR_OK ? EXIT_DONE : EXIT_CONFIG;
}

int resume_as_client(seedpeer *p)
{
	struct node_options node = { 0 };
	struct buf why = { 0 };
	enum err e;
	int rc;

	if (!p->options.since_last || p->parts.resume != NULL)
		return 0;
	node.self.incarnation = (uint64_t)clock_wall_ms();
	node.self.addr = endpoint_daemon_address(p->parts.endpoint);
	e = bookmark_recall(&p->parts.member, &why);
	if (e == ERR_OK)
		e = open_file(&p->parts, &node, &why);
	rc = e == ERR_OK || e == ERR_NOMEM
		     ? failure_of(e)
		     : failure_said(EINVAL, buf_said(&why));
	buf_free(&why);
	return rc;
}

/* Moves ranges into the file's buffer. False: some of them were dropped. */
static bool collect(struct resume *r, bool commit)
{
	bool whole = true;

	mutex_lock(&r->mu);
	checkpoint_add_all(&r->file, &r->skipped);
	buf_reset(&r->skipped);
	if (commit) {
		whole = !r->received.failed;
		checkpoint_add_all(&r->file, &r->received);
		buf_reset(&r->received);
		r->uncommitted = false;
	}
	mutex_unlock(&r->mu);
	return whole;
}

/* Whether the program has committed everything that the network holds. */
static bool is_up_to_date(struct resume *r)
{
	struct parts *parts = r->parts;
	bool current = sub_is_current(events_sub(parts->events)) &&
		       (parts->member.hub == NULL ||
			hub_stats(parts->member.hub).current) &&
		       events_are_taken(parts->events);

	mutex_lock(&r->mu);
	current = current && !r->uncommitted;
	mutex_unlock(&r->mu);
	return current;
}

int resume_tend(struct parts *parts)
{
	struct resume *r = parts->resume;
	bool current;

	if (r == NULL)
		return -1;
	if (clock_ms() < r->next_ms)
		return clock_left(r->next_ms);
	current = is_up_to_date(r);
	mutex_lock(&r->file_mu);
	if (current)
		r->file.until = (uint64_t)clock_wall_ms();
	(void)collect(r, false);
	(void)checkpoint_flush(&r->file);
	mutex_unlock(&r->file_mu);
	r->next_ms = clock_ms() + TEND_MS;
	return TEND_MS;
}

int seedpeer_commit(seedpeer *p)
{
	int rc = handle_check_started(p);
	struct resume *r;
	bool due;

	if (rc < 0)
		return rc;
	r = p->parts.resume;
	if (r == NULL)
		return failure(EINVAL, "a commit needs since_last = yes");
	mutex_lock(&r->file_mu);
	if (!collect(r, true))
		rc = failure(ENOMEM, "too many events for one commit; some "
				     "will be received again");
	due = r->file.unwritten.len > 0;
	(void)checkpoint_flush(&r->file);
	if (due && r->file.failed)
		rc = failure(r->file.error, "%s: %s",
			     state_path(r->file.state, r->file.name),
			     strerror(r->file.error));
	mutex_unlock(&r->file_mu);
	return rc;
}

void resume_free(struct resume *r)
{
	if (r == NULL)
		return;
	(void)collect(r, false);
	checkpoint_close(&r->file);
	state_close(r->file.state);
	buf_free(&r->taken);
	buf_free(&r->skipped);
	buf_free(&r->received);
	mutex_destroy(&r->mu);
	mutex_destroy(&r->file_mu);
	free(r);
}
