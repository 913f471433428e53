/* Keeps the files within twice store_bytes plus 32 MiB. The database and the
 * block file share that, except for the log and the transaction in progress. */
#include "engine/journal/db_impl.h"

#include "io/os/clock.h"
#include "wire/record.h"

#include <sys/param.h>

#define MIB (UINT64_C(1) << 20)
#define SHARED_EXTRA (8 * MIB)
#define OVERSIZE (2 * MIB)      /* excess that triggers a compaction */
#define DISK_RESERVE (16 * MIB) /* free space that blocks never use */
#define FREE_PAGES_MAX (4 * MIB)
#define DELETE_RESERVE (MIB / 2) /* free space kept for deletions */
/* The log gets the pages of a record, those of the one that it replaces, which
 * are overwritten with zeros, and some pages of the trees. */
#define RECORD_LOG_MAX (2 * RECORD_MAX + 16384)
#define VACUUM_STEP (8 * MIB)
#define MEASURE_PAGES 128 /* log growth between two measurements */

#define LOG_MAX (8 * MIB)
#define LOG_MIN (MIB / 16) /* on a disk that is nearly full */
/* A quiet log is reused early. Syncing a file that has grown would also write
 * the file system's journal, which costs several times as much. */
#define QUIET_LOG_MAX (MIB / 4)
#define QUIET_MS 20000

static uint64_t less(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

/* Runs a statement that counts pages. */
static enum err count_bytes(struct db *d, enum statement which, uint64_t *bytes)
{
	sqlite3_stmt *row = d->statements[which];

	*bytes = sql.step(row) == SQLITE_ROW
			 ? (uint64_t)(sql.column_int64(row, 0) * d->page_bytes)
			 : 0;
	return db_result(d, sql.reset(row));
}

/* Returns the free disk space. btrfs reports the same figure for up to 30 s, so
 * what the files have grown by since it last changed is subtracted. */
static uint64_t estimate_free_space(struct db *d)
{
	uint64_t reported = db_free_space(d);
	uint64_t size =
		d->bytes + (uint64_t)d->log.size + blocks_size(&d->blocks);

	if (reported != d->reported_free) {
		d->reported_free = reported;
		d->size_at_report = size;
	}
	return less(reported, less(size, d->size_at_report));
}

static enum err measure(struct db *d)
{
	enum err e = count_bytes(d, COUNT_PAGES, &d->bytes);
	uint64_t space = estimate_free_space(d);

	d->blocks_disk_max =
		blocks_size(&d->blocks) + less(space, DISK_RESERVE);
	d->disk_free = space;
	d->disk_is_short = space < DISK_RESERVE - OVERSIZE;
	d->measured_pages = d->log_pages;
	return e;
}

enum err db_checkpoint(struct db *d, int mode)
{
	enum err e = db_watch_files(d);

	if (e != ERR_OK)
		return e;
	d->measured_pages -= d->log_pages;
	d->log_pages = d->synced_pages = 0;
	d->log_is_old = d->log_is_current = false;
	d->checkpoint_ms = clock_ms();
	if (mode == SQLITE_CHECKPOINT_TRUNCATE)
		d->file.size = d->log.size = 0;
	return db_result(
		d, sql.wal_checkpoint_v2(d->handle, NULL, mode, NULL, NULL));
}

enum err db_prepare_writes(struct db *d)
{
	enum err e = ERR_OK;

	if (*d->read_only != '\0')
		return db_fail(d, ERR_SYSTEM, d->read_only);
	if (d->log_is_old)
		e = db_checkpoint(d, SQLITE_CHECKPOINT_PASSIVE);
	if (e == ERR_OK && d->lacks_tables)
		e = db_result(d, SQLITE_FULL);
	if (e == ERR_OK && d->kind == DB_MESSAGES)
		e = db_claim_blocks(d);
	return e == ERR_OK ? measure(d) : e;
}

static uint64_t log_bytes(const struct db *d)
{
	return (uint64_t)(d->log_pages * d->page_bytes);
}

size_t db_records_max(const struct db *d)
{
	return 1 + (size_t)MIN(d->disk_free / 4 / RECORD_LOG_MAX, INT32_MAX);
}

/* Sets *fits to whether `bytes` of values leave DELETE_RESERVE free. A disk
 * that reports no free space passes: the write then either fails by itself or
 * uses the blocks that are reserved for root. */
static enum err measure_room(struct db *d, uint64_t bytes, bool *fits)
{
	uint64_t unused = 0;
	enum err e = measure(d);

	if (e == ERR_OK)
		e = count_bytes(d, COUNT_FREE_PAGES, &unused);
	*fits = e != ERR_OK || d->reported_free == 0 ||
		d->disk_free + unused >=
			DELETE_RESERVE + log_bytes(d) + 2 * bytes;
	return e;
}

enum err db_check_room(struct db *d, uint64_t bytes)
{
	bool fits = true;
	enum err e = d->disk_is_short && bytes > 0
			     ? measure_room(d, bytes, &fits)
			     : ERR_OK;

	if (!fits &&
	    (e = db_checkpoint(d, SQLITE_CHECKPOINT_TRUNCATE)) == ERR_OK)
		e = measure_room(d, bytes, &fits);
	return e == ERR_OK && !fits ? db_result(d, SQLITE_FULL) : e;
}

static bool is_checkpoint_due(const struct db *d)
{
	uint64_t bytes = log_bytes(d);
	bool postpones = d->kind == DB_VALUES && d->slow_sync_ms > 0;

	return bytes >= (db_is_successor(d) ? 1 : LOG_MAX) ||
	       bytes > d->disk_free / 4 + LOG_MIN ||
	       (bytes >= QUIET_LOG_MAX && !postpones &&
		clock_ms() - d->checkpoint_ms >= QUIET_MS);
}

static bool needs_compaction(const struct db *d, uint64_t share)
{
	uint64_t size = blocks_size(&d->blocks);
	uint64_t unused = size - blocks_bytes(&d->blocks, BLOCK_USED);

	return (size > share + OVERSIZE && unused > size / 8) ||
	       (d->disk_is_short && unused > 2 * SAVE_BYTES);
}

/* Sets the size limit of the block file, and compacts it if necessary. The
 * limit is 0 for a database that cannot shrink, which would leave the block
 * file no room, and for a successor, which must be a single file. */
static enum err limit_blocks(struct db *d)
{
	uint64_t share;
	enum err e = ERR_OK;

	if (d->log_pages - d->measured_pages >= MEASURE_PAGES)
		e = measure(d);
	share = less(2 * (*d->config)->gossip.store_bytes + SHARED_EXTRA,
		     d->bytes);
	d->blocks_max = d->can_shrink && !db_is_successor(d)
				? MIN(share, d->blocks_disk_max)
				: 0;
	if (e == ERR_OK && needs_compaction(d, share))
		return db_compact_blocks(d);
	return e;
}

enum err db_tidy(struct db *d)
{
	enum err e = is_checkpoint_due(d)
			     ? db_checkpoint(d, SQLITE_CHECKPOINT_PASSIVE)
			     : ERR_OK;

	if (e == ERR_OK)
		e = limit_blocks(d);
	return e == ERR_OK ? db_pace(d) : e;
}

/* Returns some free pages to the disk. The pages that move need room in the
 * log. */
static enum err shrink(struct db *d, uint64_t free_bytes)
{
	uint64_t step = MIN(VACUUM_STEP, d->disk_free / 4);
	uint64_t pages = MIN(free_bytes, step) / (uint64_t)d->page_bytes;
	struct buf text = { 0 };
	enum err e;

	if (pages == 0)
		return ERR_OK;
	buf_fmt(&text, "PRAGMA incremental_vacuum(%u)", (unsigned)pages);
	e = db_result(d, buf_text(&text) != NULL ? db_exec(d, text.data)
						 : SQLITE_NOMEM);
	buf_free(&text);
	return e == ERR_OK ? db_checkpoint(d, SQLITE_CHECKPOINT_TRUNCATE) : e;
}

enum err db_shrink(struct db *d, bool *convertible)
{
	uint64_t free_bytes = 0, kept = FREE_PAGES_MAX;
	enum err e = db_watch_files(d);

	if (e == ERR_OK)
		e = measure(d);
	if (e == ERR_OK)
		e = count_bytes(d, COUNT_FREE_PAGES, &free_bytes);
	/* Rows of just over half a page take twice their size in a copy. */
	*convertible = e == ERR_OK && !d->can_shrink &&
		       db_has_room(d, 2 * (d->bytes - free_bytes));
	if (d->kind == DB_VALUES && d->disk_is_short)
		kept = 0;
	return e == ERR_OK && d->can_shrink && free_bytes > kept
		       ? shrink(d, free_bytes)
		       : e;
}
