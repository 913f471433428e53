/* A salvage gives up bad sectors only if the disk as a whole works. */
#include "engine/journal/db.h"
#include "engine/journal/raw.h"

#include "test.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct config config;
static const struct config *_Atomic current = &config;
/* The errno of each sync, or 0: now, and once the file has been scanned. */
static int sync_error, sync_error_after_scan;

int __real_fsync(int fd);
int __wrap_fsync(int fd);
enum err __real_raw_scan(const char *path, struct raw_scan *scan);
enum err __wrap_raw_scan(const char *path, struct raw_scan *scan);

int __wrap_fsync(int fd)
{
	if (sync_error == 0)
		return __real_fsync(fd);
	errno = sync_error;
	return -1;
}

/* Reports one failed read, which alone looks like a bad sector. */
enum err __wrap_raw_scan(const char *path, struct raw_scan *scan)
{
	enum err e = __real_raw_scan(path, scan);

	scan->reads++;
	scan->failed_reads++;
	sync_error = sync_error_after_scan;
	return e;
}

static void ignore_row(void *ctx, const struct ev_restore *ev)
{
	(void)ctx;
	(void)ev;
}

static struct db *open_in_new_directory(enum db_kind kind)
{
	struct db *db;

	config_init(&config);
	(void)snprintf(config.peer.state_dir, sizeof config.peer.state_dir,
		       "/tmp/test_db_outage.XXXXXX");
	assert_non_null(mkdtemp(config.peer.state_dir));
	db = db_new(kind, &current, NULL, 1);
	assert_int_equal(db_open(db), ERR_OK);
	assert_int_equal(db_load(db, ignore_row, NULL), ERR_OK);
	return db;
}

/* Fails if a file other than the database's own is left. */
static void remove_directory(struct db *db)
{
	static const char *const suffixes[] = { "", "-wal", "-blocks" };
	struct buf name = { 0 }, path = { 0 };

	buf_str(&name, db_path(db));
	db_free(db);
	EACH_ROW (i, suffixes) {
		buf_reset(&path);
		buf_fmt(&path, "%s%s", buf_said(&name), suffixes[i]);
		(void)unlink(buf_said(&path));
	}
	buf_free(&name);
	buf_free(&path);
	assert_int_equal(rmdir(config.peer.state_dir), 0);
}

TEST(bad_sectors_are_not_given_up_while_the_disk_is_down)
{
	static const struct {
		const char *name;
		enum db_kind kind;
		int before, after; /* the errno of syncs around the scan */
		enum err expected;
	} rows[] = {
		{ "working", DB_MESSAGES, 0, 0, ERR_OK },
		{ "down", DB_MESSAGES, EIO, EIO, ERR_SYSTEM },
		{ "down, with values", DB_VALUES, EIO, EIO, ERR_SYSTEM },
		{ "back during the scan", DB_MESSAGES, EIO, 0, ERR_SYSTEM },
		{ "gone during the scan", DB_MESSAGES, 0, EIO, ERR_SYSTEM },
		{ "full", DB_MESSAGES, ENOSPC, ENOSPC, ERR_OK },
		{ "read-only", DB_MESSAGES, EROFS, EROFS, ERR_OK },
	};

	EACH_NAMED_ROW (i, rows) {
		struct db *db = open_in_new_directory(rows[i].kind);
		enum err e;

		sync_error = rows[i].before;
		sync_error_after_scan = rows[i].after;
		e = db_salvage(db, true, ignore_row, NULL);
		sync_error = 0;
		assert_int_equal(e, rows[i].expected);
		assert_int_equal(db_is_unreadable(db), e != ERR_OK);
		remove_directory(db);
	}
}
