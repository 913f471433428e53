/* The journal's file, messages.db (docs/journal.md). One thread at a time; all
 * functions may wait for the disk. Times are clock_ms times.
 *
 * Errors: ERR_SYNTAX, the file is damaged; ERR_VERSION, it is of a later
 * release; ERR_NETWORK, of another network; ERR_SYSTEM, anything that may pass.
 * db_error has the reason, and the file must be closed. */
#ifndef JOURNAL_DB_H
#define JOURNAL_DB_H

#include "config/config.h"
#include "core/persist.h"

#define DB_STARTS_MAX 256

struct db;

/* Earlier runs of the daemon, the latest first. */
struct db_starts {
	size_t n;
	struct {
		uint64_t incarnation;
		int64_t base; /* its position 0, as a position of this run */
	} v[DB_STARTS_MAX];
};

/* `config` is where the current configuration can be found. */
struct db *db_new(const struct config *_Atomic *config, uint64_t incarnation);
void db_free(struct db *d);
const char *db_path(const struct db *d);
const char *db_error(const struct db *d);

/* Creates the file if need be. */
enum err MUST_CHECK db_open(struct db *d);
void db_close(struct db *d); /* idempotent */
/* Renames a closed file to a new name that contains `label`, and appends that
 * to *name. Returns false with errno. */
bool db_set_aside(struct db *d, const char *label, struct buf *name);
/* A random number that identifies the file. */
uint64_t db_id(const struct db *d);
const struct db_starts *db_starts(const struct db *d);
/* False until the file with that id has been read by db_load. */
bool db_is_loaded(const struct db *d);

typedef void db_reader(void *ctx, const struct ev_restore *ev);
/* Passes on all that is intact, and the last event also after an error. */
enum err MUST_CHECK db_load(struct db *d, db_reader *read, void *ctx);

/* Each is one transaction, which survives the process but not a power loss. */
enum err MUST_CHECK db_append(struct db *d, const struct saved_batch *b);
enum err MUST_CHECK db_apply(struct db *d, const struct store_changes *c);
/* Makes all transactions survive a power loss. */
enum err MUST_CHECK db_sync(struct db *d);
/* Whether the wall clock was set or the seeds have changed, so that db_apply is
 * due even without changes. */
bool db_is_outdated(const struct db *d);
/* Checkpoints a full log. */
enum err MUST_CHECK db_tidy(struct db *d);
/* Fails if the file has been removed or replaced, and shrinks one that has
 * become too large. */
enum err MUST_CHECK db_check(struct db *d);

#endif
