#include "journal/db.h"

#include "base/crypto.h"
#include "io/clock.h"
#include "journal/db_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SCHEMA_VERSION 1
#define PAGE_BYTES 16384
#define LOG_PAGES 768 /* then the log is checkpointed */
#define ROUNDING_MS 2 /* of two clocks; in doubt a message is newer */

/* Without the exclusive lock an outside reader would make the log grow. */
static const char settings[] = "PRAGMA page_size = 16384;"
			       "PRAGMA journal_mode = WAL;"
			       "PRAGMA synchronous = NORMAL;"
			       "PRAGMA journal_size_limit = 20000000;"
			       "PRAGMA secure_delete = OFF;"
			       "PRAGMA temp_store = MEMORY";

static const char schema[] =
	"BEGIN;"
	"CREATE TABLE meta (id INTEGER PRIMARY KEY, network TEXT, seeds TEXT,"
	" keyed INTEGER, time INTEGER, skew INTEGER, forgotten INTEGER);"
	"CREATE TABLE runs (origin TEXT, incarnation INTEGER, own INTEGER,"
	" acknowledged INTEGER, dated INTEGER, undated INTEGER, time INTEGER,"
	" evicted TEXT, absent TEXT, timeline TEXT,"
	" PRIMARY KEY (incarnation, origin)) WITHOUT ROWID;"
	"CREATE TABLE batches (id INTEGER PRIMARY KEY, time INTEGER,"
	" neighbor TEXT, hops INTEGER, own INTEGER, verified INTEGER,"
	" checksum INTEGER, frames BLOB);"
	"PRAGMA user_version = 1;"
	"COMMIT";

/* A file without this table is valid. */
static const char starts_schema[] =
	"CREATE TABLE IF NOT EXISTS starts (incarnation INTEGER UNIQUE,"
	" base INTEGER, lost INTEGER)";

static const char *const statements[STATEMENTS] = {
	[GET_META] = ("SELECT *, (SELECT time FROM batches ORDER BY id DESC "
		      "LIMIT 1) FROM meta"),
	[GET_RUNS] = "SELECT * FROM runs ORDER BY time",
	[GET_BATCHES] = "SELECT * FROM batches ORDER BY id",
	[GET_STARTS] = "SELECT * FROM starts ORDER BY rowid DESC",
	[PUT_START] = "REPLACE INTO starts VALUES (?,?,?)",
	[PUT_META] = "REPLACE INTO meta VALUES (?,?,?,?,?,?,?)",
	[PUT_RUN] = "REPLACE INTO runs VALUES (?,?,?,?,?,?,?,?,?,?)",
	[PUT_BATCH] = "REPLACE INTO batches VALUES (?,?,?,?,?,?,?,?)",
	[DROP_RUN] = "DELETE FROM runs WHERE origin = ? AND incarnation = ?",
	[DROP_BATCH] = "DELETE FROM batches WHERE id = ?",
};

/* --- statements and their results --- */

static enum err fail(struct db *d, enum err e, const char *reason)
{
	snprintf(d->error, sizeof d->error, "%s", reason);
	return e;
}

/* Our statements are valid, so SQLITE_ERROR means that a table is not. */
enum err db_result(struct db *d, int rc)
{
	if (rc == SQLITE_OK || rc == SQLITE_DONE)
		return ERR_OK;
	if (rc == SQLITE_CORRUPT || rc == SQLITE_NOTADB || rc == SQLITE_ERROR)
		return fail(d, ERR_SYNTAX, "the file is damaged");
	return fail(d, ERR_SYSTEM, sql.errstr(rc));
}

int db_exec(struct db *d, const char *text)
{
	return sql.exec(d->handle, text, NULL, NULL, NULL);
}

const char *db_text(sqlite3_stmt *row, int column)
{
	const char *text = (const char *)sql.column_text(row, column);

	return text != NULL ? text : "";
}

int64_t db_number(sqlite3_stmt *row, int column, bool *bad)
{
	int64_t value = sql.column_int64(row, column);

	*bad |= value < -DB_NUMBER_MAX || value > DB_NUMBER_MAX;
	return *bad ? 0 : value;
}

static int query(struct db *d, const char *text, int64_t *value)
{
	sqlite3_stmt *row = NULL;
	int rc = sql.prepare_v2(d->handle, text, -1, &row, NULL);
	bool bad = false;

	if (rc != SQLITE_OK)
		return rc;
	*value = sql.step(row) == SQLITE_ROW ? db_number(row, 0, &bad) : 0;
	rc = sql.finalize(row);
	return bad ? SQLITE_CORRUPT : rc;
}

/* --- opening --- */

static int on_commit(void *ctx, sqlite3 *handle, const char *name, int pages)
{
	struct db *d = ctx;

	(void)handle;
	(void)name;
	d->log_pages = pages;
	return SQLITE_OK;
}

/* A file that is foreign or damaged must stay as it is. */
static void checkpoint_on_close(struct db *d, bool wanted)
{
	(void)sql.db_config(d->handle, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE,
			    !wanted, (int *)NULL);
}

/* SQLite would create the file for all to read; its log inherits the mode. */
static enum err connect_file(struct db *d, int64_t *version)
{
	int rc, fd = open(d->path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return fail(d, ERR_SYSTEM, strerror(errno));
	close(fd);
	rc = sql.open_v2(d->path, &d->handle,
			 SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
	if (rc == SQLITE_OK) {
		checkpoint_on_close(d, false);
		rc = db_exec(d, "PRAGMA locking_mode = EXCLUSIVE");
	}
	if (rc == SQLITE_OK)
		rc = query(d, "PRAGMA user_version", version);
	return db_result(d, rc);
}

static int prepare(struct db *d, bool is_new)
{
	int rc = db_exec(d, settings);

	(void)sql.wal_hook(d->handle, on_commit, d);
	if (rc == SQLITE_OK && is_new)
		rc = db_exec(d, schema);
	if (rc == SQLITE_OK)
		rc = db_exec(d, starts_schema);
	for (size_t i = 0; i < STATEMENTS && rc == SQLITE_OK; i++)
		rc = sql.prepare_v2(d->handle, statements[i], -1,
				    &d->statements[i], NULL);
	return rc;
}

static const char *foreign_reason(const struct config *c, sqlite3_stmt *meta)
{
	const char *seeds = db_text(meta, 2);

	if (network_differs(db_text(meta, 1), c->peer.network))
		return "it belongs to a network with another name";
	if (sql.column_int64(meta, 3) != 0)
		return *c->security.key_file == '\0'
			       ? "it was written with a key, and none is set"
			       : NULL;
	return config_seeds_meet(c, seeds, strlen(seeds))
		       ? NULL
		       : "it belongs to a network with other seeds";
}

/* The wall clock tells the downtime, unless it has gone back. */
static enum err adopt(struct db *d, sqlite3_stmt *meta)
{
	const char *foreign = foreign_reason(*d->config, meta);
	bool bad = false;
	uint64_t id = (uint64_t)db_number(meta, 0, &bad);
	int64_t then_ms = db_number(meta, 4, &bad);
	int64_t now_ms =
		clock_wall_ms() - db_number(meta, 5, &bad) - ROUNDING_MS;
	int64_t newest_ms = db_number(meta, 7, &bad);
	int64_t unnamed_ms = db_number(meta, 6, &bad);

	if (bad || id == 0 || id > SEQ_MAX)
		return db_result(d, SQLITE_CORRUPT);
	if (id == d->id)
		return ERR_OK;
	if (foreign != NULL)
		return fail(d, ERR_NETWORK, foreign);
	d->id = id;
	d->loaded = false;
	then_ms = newest_ms > then_ms ? newest_ms : then_ms;
	d->offset_ms = (now_ms > then_ms ? now_ms : then_ms) - clock_ms();
	d->unnamed_ms = unnamed_ms != 0 ? unnamed_ms - d->offset_ms : INT64_MIN;
	return ERR_OK;
}

static void initialize(struct db *d)
{
	crypto_random(&d->id, sizeof d->id);
	d->id = d->id % SEQ_MAX + 1;
	d->loaded = false;
	d->offset_ms = clock_wall_ms() - clock_ms();
	d->unnamed_ms = INT64_MIN;
}

/* This run's positions follow all that are in the file. Adding to last_row
 * keeps them apart from those restored from a file that this one has replaced.
 */
static int read_starts(struct db *d)
{
	sqlite3_stmt *row = d->statements[GET_STARTS];
	struct db_starts *s = &d->starts;
	int64_t highest = 0;
	bool bad = false;
	int rc = query(d,
		       "SELECT max(n) FROM (SELECT max(id) n FROM batches "
		       "UNION SELECT max(base, lost) FROM starts)",
		       &highest);

	d->last_row += highest;
	d->lost = INT64_MIN;
	for (s->n = 0; s->n < DB_STARTS_MAX && sql.step(row) == SQLITE_ROW;
	     s->n++) {
		s->v[s->n].incarnation = (uint64_t)db_number(row, 0, &bad);
		s->v[s->n].base = db_number(row, 1, &bad) - d->last_row;
		if (s->n == 0)
			d->lost = db_number(row, 2, &bad) - d->last_row;
	}
	if (sql.reset(row) == SQLITE_CORRUPT || bad)
		return SQLITE_CORRUPT;
	if (rc == SQLITE_OK && s->n == DB_STARTS_MAX)
		(void)db_exec(d, "DELETE FROM starts WHERE rowid = (SELECT "
				 "min(rowid) FROM starts)");
	return rc;
}

static enum err read_meta(struct db *d)
{
	sqlite3_stmt *meta = d->statements[GET_META];
	int rc = sql.step(meta);
	enum err e = rc == SQLITE_ROW ? adopt(d, meta) : db_result(d, rc);

	(void)sql.reset(meta);
	if (rc == SQLITE_DONE)
		initialize(d);
	if (e != ERR_OK || d->loaded)
		return e;
	return db_result(d, read_starts(d));
}

enum err db_open(struct db *d)
{
	const char *unloadable = sql_load();
	int64_t version = 0;
	enum err e;

	if (unloadable != NULL)
		return fail(d, ERR_SYSTEM, unloadable);
	e = connect_file(d, &version);
	if (e == ERR_OK && version > SCHEMA_VERSION) {
		snprintf(d->error, sizeof d->error,
			 "its schema version %lld is newer than this release "
			 "can read (%d)",
			 (long long)version, SCHEMA_VERSION);
		return ERR_VERSION;
	}
	if (e == ERR_OK)
		e = db_result(d, prepare(d, version == 0));
	d->described = NULL;
	/* On a full disk, emptying the log makes room for the retry. */
	d->log_pages = d->loaded ? LOG_PAGES : 0;
	return e == ERR_OK ? read_meta(d) : e;
}

void db_close(struct db *d)
{
	if (d->handle == NULL)
		return;
	for (size_t i = 0; i < STATEMENTS; i++) {
		(void)sql.finalize(d->statements[i]);
		d->statements[i] = NULL;
	}
	(void)sql.close(d->handle);
	d->handle = NULL;
}

/* The log goes first: SQLite would delete one that it finds without its file.
 */
bool db_set_aside(struct db *d, const char *label, struct buf *name)
{
	char aside[sizeof d->path + 64], from[sizeof aside],
		to[sizeof aside + 4];
	unsigned number = 0;

	do
		snprintf(aside, sizeof aside, "%s.%s-%u", d->path, label,
			 ++number);
	while (access(aside, F_OK) == 0);
	snprintf(from, sizeof from, "%s-wal", d->path);
	snprintf(to, sizeof to, "%s-wal", aside);
	buf_str(name, strrchr(aside, '/') + 1);
	return (rename(from, to) == 0 || errno == ENOENT) &&
	       rename(d->path, aside) == 0;
}

/* --- upkeep --- */

/* Through SQLite's own descriptor, because closing another drops its locks. */
enum err db_sync(struct db *d)
{
	sqlite3_file *log = NULL;
	int rc = sql.file_control(d->handle, "main",
				  SQLITE_FCNTL_JOURNAL_POINTER, &log);

	if (rc == SQLITE_OK && log != NULL && log->pMethods != NULL)
		rc = log->pMethods->xSync(log, SQLITE_SYNC_NORMAL);
	return db_result(d, rc);
}

static int checkpoint(struct db *d)
{
	d->log_pages = 0;
	return sql.wal_checkpoint_v2(d->handle, NULL, SQLITE_CHECKPOINT_PASSIVE,
				     NULL, NULL);
}

enum err db_tidy(struct db *d)
{
	return d->log_pages < LOG_PAGES ? ERR_OK : db_result(d, checkpoint(d));
}

/* Free pages exceed the store only after store_bytes was lowered. */
enum err db_check(struct db *d)
{
	uint64_t store_pages = (*d->config)->gossip.store_bytes / PAGE_BYTES;
	int64_t free_pages = 0;
	int rc, moved = 0;

	(void)sql.file_control(d->handle, "main", SQLITE_FCNTL_HAS_MOVED,
			       &moved);
	if (moved)
		return fail(d, ERR_SYSTEM, "the file was removed or replaced");
	rc = query(d, "PRAGMA freelist_count", &free_pages);
	if (rc == SQLITE_OK &&
	    (uint64_t)free_pages > store_pages + LOG_PAGES / 2 &&
	    (rc = db_exec(d, "VACUUM")) == SQLITE_OK)
		rc = checkpoint(d);
	return db_result(d, rc);
}

/* --- life --- */

struct db *db_new(const struct config *_Atomic *config, uint64_t incarnation)
{
	struct db *d = calloc(1, sizeof *d);

	if (d == NULL)
		return NULL;
	d->config = config;
	d->incarnation = incarnation;
	snprintf(d->path, sizeof d->path, "%s/" DB_NAME,
		 (*config)->peer.state_dir);
	return d;
}

void db_free(struct db *d)
{
	if (d == NULL)
		return;
	if (d->handle != NULL)
		checkpoint_on_close(d, true);
	db_close(d);
	free(d);
}

const char *db_path(const struct db *d)
{
	return d->path;
}

const char *db_error(const struct db *d)
{
	return d->error;
}

uint64_t db_id(const struct db *d)
{
	return d->id;
}

const struct db_starts *db_starts(const struct db *d)
{
	return &d->starts;
}

bool db_is_loaded(const struct db *d)
{
	return d->loaded;
}
