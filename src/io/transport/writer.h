/* One thread for all links of a member that have to wait: for room in their
 * socket, or for a deadline. It gives each of them turns, which never block.
 *
 * Any thread; writer.mu is a leaf. */
#ifndef IO_WRITER_H
#define IO_WRITER_H

#include "base/err.h"

struct writer;

/* When a task wants its next turn. */
struct writer_wish {
	bool room;      /* as soon as its socket is writable, */
	int64_t due_ms; /* or then; INT64_MAX: only when it is woken */
};

struct writer_task {
	int fd;
	/* Called with no lock held. */
	struct writer_wish (*turn)(void *ctx, bool writable);
	void *ctx;

	/* The writer's own; zero at first. */
	struct writer_task *next;
	struct writer_wish wish;
	unsigned polled_at; /* index in the current poll; 0: not in it */
	bool woken;
};

/* ERR_NOMEM; ERR_SYSTEM with errno. */
enum err MUST_CHECK writer_start(struct writer **w);
/* After all tasks were removed. NULL is fine. */
void writer_end(struct writer *w);

/* The task gets a first turn soon. */
void writer_add(struct writer *w, struct writer_task *t);
void writer_wake(struct writer *w, struct writer_task *t);
/* Waits for the task's turn if it has one, so the caller holds no lock. */
void writer_remove(struct writer *w, struct writer_task *t);

#endif
