/* One thread serves all links of a member that wait for a writable socket or a
 * deadline. It calls their `turn` functions, which must not block.
 *
 * Any thread; writer.mu is a leaf lock. */
#ifndef IO_WRITER_H
#define IO_WRITER_H

#include "base/err.h"

struct writer;

/* When a task wants its next turn. */
struct writer_wish {
	bool room;      /* as soon as its socket is writable */
	int64_t due_ms; /* at the latest; INT64_MAX: no deadline */
};

struct writer_task {
	int fd;
	/* Called with no lock held. */
	struct writer_wish (*turn)(void *ctx, bool writable);
	void *ctx;

	/* Private to the writer; zero-initialize them. */
	struct writer_task *next;
	struct writer_wish wish;
	unsigned polled_at; /* index in the current poll; 0: not in it */
	bool woken;
};

/* ERR_NOMEM; ERR_SYSTEM with errno. */
enum err MUST_CHECK writer_start(struct writer **w);
/* Stops and frees the writer, after all tasks were removed. Accepts NULL. */
void writer_end(struct writer *w);

/* The task gets a first turn soon. */
void writer_add(struct writer *w, struct writer_task *t);
void writer_wake(struct writer *w, struct writer_task *t);
/* Waits for a running turn of the task, so the caller must hold no lock. */
void writer_remove(struct writer *w, struct writer_task *t);

#endif
