#include "journal/db.h"

#include "base/crypto.h"
#include "io/os/clock.h"
#include "journal/db_impl.h"
#include "journal/raw.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SCHEMA_VERSION 1
#define LOG_PAGES 768 /* then the log is checkpointed */
#define VACUUM_RETRY_MS 600000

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

/* A file without these tables is valid. db_salvage tells all tables apart by
 * their number of columns. */
static const char optional_schema[] =
	"CREATE TABLE IF NOT EXISTS starts (incarnation INTEGER UNIQUE,"
	" base INTEGER, lost INTEGER);"
	"CREATE TABLE IF NOT EXISTS context (id INTEGER PRIMARY KEY, keys TEXT,"
	" boot INTEGER, downtimes TEXT, network TEXT, seeds TEXT)";

static const char *const statements[STATEMENTS] = {
	[GET_META] = ("SELECT *, (SELECT time FROM batches ORDER BY id DESC "
		      "LIMIT 1) FROM meta LEFT JOIN context "
		      "ON context.id = meta.id"),
	[GET_RUNS] = "SELECT * FROM runs ORDER BY time",
	[GET_BATCHES] = "SELECT * FROM batches WHERE id > ? ORDER BY id",
	[GET_STARTS] = "SELECT * FROM starts ORDER BY rowid DESC",
	[PUT_START] = "REPLACE INTO starts VALUES (?,?,?)",
	[PUT_META] = "REPLACE INTO meta VALUES (?,?,?,?,?,?,?)",
	[PUT_CONTEXT] = "REPLACE INTO context VALUES (?,?,?,?,?,?)",
	[PUT_RUN] = "REPLACE INTO runs VALUES (?,?,?,?,?,?,?,?,?,?)",
	[PUT_BATCH] = "REPLACE INTO batches VALUES (?,?,?,?,?,?,?,?)",
	[DROP_RUN] = "DELETE FROM runs WHERE origin = ? AND incarnation = ?",
	[DROP_BATCH] = "DELETE FROM batches WHERE id = ?",
};

/* --- opening --- */

static bool is_successor(const struct db *d)
{
	return strcmp(d->in_use, d->path) != 0;
}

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

static int connect_to(struct db *d, const char *path)
{
	int rc = sql.open_v2(path, &d->handle,
			     SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);

	if (rc != SQLITE_OK)
		return rc;
	(void)sql.extended_result_codes(d->handle, 1);
	checkpoint_on_close(d, false);
	return db_exec(d, "PRAGMA locking_mode = EXCLUSIVE");
}

/* SQLite would create the file for all to read; its log inherits the mode. */
static enum err connect_file(struct db *d, int64_t *version)
{
	int rc, fd = open(d->in_use, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return db_fail(d, ERR_SYSTEM, strerror(errno));
	close(fd);
	rc = connect_to(d, d->in_use);
	if (rc == SQLITE_OK)
		rc = db_query(d, "PRAGMA user_version", version);
	if (rc != SQLITE_OK || *version <= SCHEMA_VERSION)
		return db_result(d, rc);
	snprintf(d->error, sizeof d->error,
		 "its schema version %lld is newer than this release can read "
		 "(%d)",
		 (long long)*version, SCHEMA_VERSION);
	return ERR_VERSION;
}

/* SQLite would silently drop all transactions behind a bad frame. */
static enum err check_log(struct db *d)
{
	enum err e = raw_check_log(d->in_use, DB_PAGE_BYTES);

	d->only_log_damaged = e == ERR_SYNTAX;
	if (e == ERR_SYNTAX)
		return db_fail(d, e, "its -wal file is damaged");
	return db_result(d, e == ERR_OK      ? SQLITE_OK
			    : e == ERR_NOMEM ? SQLITE_NOMEM
					     : SQLITE_IOERR_READ);
}

static int prepare(struct db *d, bool is_new)
{
	int rc = db_exec(d, settings);

	(void)sql.wal_hook(d->handle, on_commit, d);
	if (rc == SQLITE_OK && is_new)
		rc = db_exec(d, schema);
	if (rc == SQLITE_OK)
		rc = db_exec(d, optional_schema);
	for (size_t i = 0; i < STATEMENTS && rc == SQLITE_OK; i++)
		rc = sql.prepare_v2(d->handle, statements[i], -1,
				    &d->statements[i], NULL);
	return rc;
}

enum err db_open(struct db *d)
{
	const char *unloadable = sql_load();
	bool first = d->id == 0, successor = is_successor(d);
	bool had_log;
	struct buf aside = { 0 };
	int64_t version = 0;
	enum err e;

	if (unloadable != NULL)
		return db_fail(d, ERR_SYSTEM, unloadable);
	if (first && !successor)
		db_discard_leftovers(d);
	e = successor ? ERR_OK : db_finish_succession(d, &aside);
	buf_free(&aside);
	(void)db_watch_files(d); /* notes lost writes */
	/* Emptying the log makes room on a full disk. It also keeps new frames
	 * from following ones that a failed fsync left only in the cache. */
	had_log = d->log.size > 0;
	if (e == ERR_OK)
		e = connect_file(d, &version);
	if (e == ERR_OK && first && !successor)
		e = check_log(d);
	if (e == ERR_OK)
		e = db_result(d, prepare(d, version == 0));
	d->log_pages = had_log ? LOG_PAGES : 0;
	d->file = d->log = (struct file_mark){ 0 };
	if (e == ERR_OK)
		e = db_watch_files(d);
	return e == ERR_OK ? db_read_meta(d) : e;
}

/* Through SQLite's own descriptor, because closing another drops its locks. */
static int sync_log(struct db *d)
{
	sqlite3_file *log = db_file(d, true);

	return log != NULL ? log->pMethods->xSync(log, SQLITE_SYNC_NORMAL)
			   : SQLITE_OK;
}

static void disconnect(struct db *d)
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

/* The sync comes first, because a write-back error may not outlast the
 * descriptor. */
void db_close(struct db *d)
{
	d->lost_writes |= db_is_loaded(d) && sync_log(d) != SQLITE_OK;
	disconnect(d);
	if (is_successor(d))
		db_discard_successor(d);
	memcpy(d->in_use, d->path, sizeof d->path);
}

/* --- upkeep --- */

enum err db_sync(struct db *d)
{
	enum err e = db_result(d, sync_log(d));

	return e == ERR_OK ? db_watch_files(d) : e;
}

static enum err checkpoint(struct db *d, int mode)
{
	enum err e = db_watch_files(d);

	if (e != ERR_OK)
		return e;
	d->log_pages = 0;
	return db_result(
		d, sql.wal_checkpoint_v2(d->handle, NULL, mode, NULL, NULL));
}

enum err db_tidy(struct db *d)
{
	return d->log_pages < (is_successor(d) ? 1 : LOG_PAGES)
		       ? ERR_OK
		       : checkpoint(d, SQLITE_CHECKPOINT_PASSIVE);
}

/* Copies all rows through the log, and empties that again. Running out of space
 * only postpones it. */
static enum err vacuum(struct db *d)
{
	enum err e = checkpoint(d, SQLITE_CHECKPOINT_PASSIVE);
	int rc = e == ERR_OK ? db_exec(d, "VACUUM") : SQLITE_OK;

	d->vacuum_ms = clock_ms() + VACUUM_RETRY_MS;
	if (e == ERR_OK && rc != SQLITE_FULL && rc != SQLITE_NOMEM &&
	    rc != SQLITE_IOERR_WRITE)
		e = db_result(d, rc);
	if (e == ERR_OK)
		e = checkpoint(d, SQLITE_CHECKPOINT_TRUNCATE);
	if (e == ERR_OK && rc == SQLITE_OK)
		d->vacuum_ms = 0;
	d->file.size = d->log.size = 0;
	return e;
}

/* Free pages exceed the store only after store_bytes was lowered. */
enum err db_check(struct db *d)
{
	uint64_t store = (*d->config)->gossip.store_bytes / DB_PAGE_BYTES;
	int64_t pages = 0, free_pages = 0;
	enum err e = db_watch_files(d);

	if (e == ERR_OK)
		e = db_result(
			d, db_query(d, "PRAGMA freelist_count", &free_pages));
	if (e != ERR_OK || (uint64_t)free_pages <= store + LOG_PAGES / 2 ||
	    clock_ms() < d->vacuum_ms)
		return e;
	e = db_result(d, db_query(d, "PRAGMA page_count", &pages));
	return e == ERR_OK && db_has_room(d, (uint64_t)(pages - free_pages) *
						     DB_PAGE_BYTES)
		       ? vacuum(d)
		       : e;
}

/* --- recovery --- */

static bool has_valid_frames(const struct raw_row *batch)
{
	const struct raw_value *frames = &batch->v[7];

	return frames->kind == RAW_BLOB &&
	       crypto_checksum(frames->bytes, (size_t)frames->number) ==
		       batch->v[6].number;
}

/* Inserts a row into the table that has so many columns. */
static bool insert_row(void *ctx, const struct raw_row *row)
{
	static const enum statement tables[RAW_COLUMNS_MAX + 1] = {
		[6] = PUT_CONTEXT,
		[7] = PUT_META,
		[8] = PUT_BATCH,
		[10] = PUT_RUN
	};
	struct db *d = ctx;
	struct call c = { .statement = d->statements[tables[row->n]] };

	if (tables[row->n] == 0 ||
	    (tables[row->n] == PUT_BATCH && !has_valid_frames(row)))
		return true;
	for (int i = 0; i < (int)row->n; i++) {
		/* The key of a run begins with its second column. */
		const struct raw_value *v =
			&row->v[tables[row->n] == PUT_RUN && i < 2 ? 1 - i : i];

		if (v->kind == RAW_TEXT)
			(void)sql.bind_text(c.statement, i + 1,
					    (const char *)v->bytes,
					    (int)v->number, SQLITE_STATIC);
		else if (v->kind == RAW_BLOB)
			(void)sql.bind_blob(c.statement, i + 1, v->bytes,
					    (int)v->number, SQLITE_STATIC);
		else
			(void)sql.bind_int64(c.statement, i + 1, v->number);
	}
	return call_run(&c) != SQLITE_NOMEM;
}

/* Copies all rows that can be found into a database in memory. */
static enum err copy_rows(struct db *d, bool bad_sectors)
{
	struct raw_scan scan = { DB_PAGE_BYTES, insert_row, d, 0, 0 };
	int rc = connect_to(d, ":memory:");
	enum err e;

	if (rc == SQLITE_OK)
		rc = prepare(d, true);
	if (rc != SQLITE_OK)
		return db_result(d, rc);
	e = raw_scan(d->path, &scan);
	if (e != ERR_OK)
		return db_fail(d, ERR_SYSTEM,
			       e == ERR_SYSTEM ? strerror(errno) : err_text(e));
	if (bad_sectors ? scan.failed_reads == 0 ||
				  scan.failed_reads > 4 + scan.reads / 4
			: scan.failed_reads > 0)
		return db_result(d, SQLITE_IOERR_READ);
	return ERR_OK;
}

/* Replaces a lost or invalid row of meta, so that the network is still known.
 */
static const char restore_meta[] =
	"DELETE FROM meta WHERE id NOT BETWEEN 1 AND 1 << 53"
	" OR max(time, skew, forgotten) > 1 << 60"
	" OR min(time, skew, forgotten) < -1 << 60;"
	"INSERT OR IGNORE INTO meta SELECT id, network, seeds, keys <> '', 0, "
	"0, 0"
	" FROM context";

enum err db_salvage(struct db *d, bool bad_sectors, db_reader *read, void *ctx)
{
	char reason[sizeof d->error];
	enum err e;

	snprintf(reason, sizeof reason, "%s",
		 bad_sectors ? "a part of it is unreadable" : d->error);
	db_close(d);
	e = copy_rows(d, bad_sectors);
	if (e == ERR_OK && !db_is_loaded(d)) {
		e = db_result(d, db_exec(d, restore_meta));
		if (e == ERR_OK)
			e = db_read_meta(d);
		if (e == ERR_OK)
			e = db_load(d, read, ctx);
	}
	disconnect(d);
	d->lost_writes = true;
	return e == ERR_OK || e == ERR_SYNTAX ? db_fail(d, ERR_OK, reason) : e;
}

enum err db_install_successor(struct db *d, struct buf *aside)
{
	enum err e = checkpoint(d, SQLITE_CHECKPOINT_PASSIVE);

	disconnect(d);
	if (e == ERR_OK)
		e = db_seal_successor(d);
	db_close(d);
	return e == ERR_OK ? db_finish_succession(d, aside) : e;
}

enum err db_set_aside(struct db *d, const char *label, struct buf *name)
{
	db_close(d);
	return db_rename_aside(d, label, name);
}

bool db_needs_successor(const struct db *d)
{
	return !d->only_log_damaged;
}

bool db_lost_writes(const struct db *d)
{
	return d->lost_writes;
}

void db_forget_lost_writes(struct db *d)
{
	d->lost_writes = d->only_log_damaged = false;
}

bool db_is_unreadable(const struct db *d)
{
	return d->unreadable;
}

/* --- life --- */

struct db *db_new(const struct config *_Atomic *config, struct keys *keys,
		  uint64_t incarnation)
{
	struct db *d = calloc(1, sizeof *d);

	if (d == NULL)
		return NULL;
	d->config = config;
	d->keys = keys;
	d->incarnation = incarnation;
	snprintf(d->path, sizeof d->path, "%s/" DB_NAME,
		 (*config)->peer.state_dir);
	memcpy(d->in_use, d->path, sizeof d->path);
	return d;
}

void db_free(struct db *d)
{
	if (d == NULL)
		return;
	if (d->handle != NULL)
		checkpoint_on_close(d, true);
	disconnect(d);
	buf_free(&d->seeds);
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

const struct downtimes *db_downtimes(const struct db *d)
{
	return &d->downtimes;
}

bool db_is_loaded(const struct db *d)
{
	return d->progress == READ_ALL;
}
