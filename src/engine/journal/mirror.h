/* Keeps a file in step with memory through failures: it opens and loads the
 * file, retries after an error, and replaces one that is damaged or foreign
 * (docs/journal.md). For the thread that owns the file. */
#ifndef JOURNAL_MIRROR_H
#define JOURNAL_MIRROR_H

#include "io/log/log.h"
#include "engine/journal/db.h"

/* The memory that the file mirrors. */
struct mirrored {
	const char *event;           /* the event name of its log lines */
	const char *contents, *file; /* their names in log lines */
	db_reader *restore;
	/* The file is new or has lost writes, so nothing counts as saved. */
	void (*unsave)(void *ctx);
	/* Writes and syncs at least all that was unsaved at its start. */
	enum err (*catch_up)(void *ctx);
	uint64_t (*bytes)(void *ctx);
	/* trouble: why the file cannot be written; NULL once it can. */
	void (*report)(void *ctx, const char *trouble);
	/* Optional; must succeed before a foreign file is set aside. */
	bool (*leave_network)(void *ctx);
};

/* Zero-initialize it, and set the first group of fields. */
struct mirror {
	struct db *db;
	struct log *log;
	const struct mirrored *memory;
	void *ctx;

	bool lost_rows;   /* rows were lost to damage; the owner resets it */
	bool open;        /* the file can be written */
	int64_t retry_ms; /* otherwise, when mirror_retry is due */
	/* Private: */
	bool failing;
	char damage[160];   /* why the file has to be replaced, or empty */
	int64_t patient_ms; /* until then read errors are only retried */
};

/* Opens and loads the file. Fails only with ERR_VERSION, for a file of a later
 * release, and explains that in *why. */
enum err MUST_CHECK mirror_start(struct mirror *m, struct buf *why);
/* Handles the failure of a call on the open file. */
void mirror_fail(struct mirror *m, enum err e);
void mirror_retry(struct mirror *m);

#endif
