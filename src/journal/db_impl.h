/* Shared by db.c (the connection), db_meta.c (the network and the clock),
 * db_read.c and db_write.c (the rows), db_files.c (the files) and db_sql.c.
 * Functions that return int return SQLite's extended result codes. */
#ifndef JOURNAL_DB_IMPL_H
#define JOURNAL_DB_IMPL_H

#include "journal/db.h"
#include "journal/sqlite.h"

#include <sys/types.h>

#define DB_NAME "messages.db"
#define DB_NUMBER_MAX (INT64_C(1) << 60) /* sums of two cannot overflow */
#define DB_PAGE_BYTES 16384
#define DB_LOG_KEPT 20000000 /* SQLite truncates a larger log to this size */
#define DB_PATH_MAX (CONFIG_TEXT_MAX + 64)

enum statement {
	GET_META,
	GET_RUNS,
	GET_BATCHES,
	GET_STARTS,
	PUT_START,
	PUT_META,
	PUT_CONTEXT,
	PUT_RUN,
	PUT_BATCH,
	DROP_RUN,
	DROP_BATCH,
	STATEMENTS
};

/* How far the file with the current id has been read. */
enum progress { READ_NOTHING, READ_STARTS, READ_RUNS, READ_ALL };

/* A file as it was last seen; the inode is 0 if it was not. */
struct file_mark {
	ino_t inode;
	off_t size;
};

struct db {
	const struct config *_Atomic *config;
	struct keys *keys;
	sqlite3 *handle; /* NULL: closed */
	sqlite3_stmt *statements[STATEMENTS];
	uint64_t id;
	enum progress progress;
	int64_t read_to;  /* the id of the last batch that was read */
	bool left_out;    /* a row was invalid */
	int64_t last_row; /* the id of the node's row 0 */
	uint64_t incarnation;
	int64_t lost; /* as in struct store_changes */
	struct db_starts starts;
	/* The file has a clock of its own, which never goes back and counts the
	 * time between runs. */
	int64_t offset_ms; /* that clock minus clock_ms */
	int64_t skew_ms;   /* the wall clock minus that clock */
	struct downtimes downtimes;
	int64_t unnamed_ms;
	struct buf seeds; /* of the file's network, like key_ids */
	char key_ids[KEYS_IDS_MAX];
	bool outdated; /* the tables meta and context are */
	int log_pages;
	int64_t vacuum_ms; /* no VACUUM before */
	struct file_mark file, log;
	bool lost_writes, unreadable;
	bool only_log_damaged;
	char error[160];
	char path[DB_PATH_MAX];
	char in_use[DB_PATH_MAX]; /* that, or the path of its successor */
};

/* A statement whose parameters are bound in order. */
struct call {
	sqlite3_stmt *statement;
	int bound, rc;
};

/* --- db_sql.c: statements and their results --- */

/* These two note the reason of a failure. */
enum err db_fail(struct db *d, enum err e, const char *reason);
enum err db_result(struct db *d, int rc);
int db_exec(struct db *d, const char *statements);
/* Runs a statement that returns one number. */
int db_query(struct db *d, const char *text, int64_t *value);
const char *db_text(sqlite3_stmt *row, int column);
/* Sets *bad if the column is beyond DB_NUMBER_MAX. */
int64_t db_number(sqlite3_stmt *row, int column, bool *bad);
/* Returns SQLite's own handle of the file, or of its log; NULL if not open. */
sqlite3_file *db_file(struct db *d, bool log);
void call_number(struct call *c, int64_t value);
/* NULL stands for a text that there was no memory for. */
void call_text(struct call *c, const char *text);
int call_run(struct call *c);

/* --- db_meta.c --- */

/* Checks that the file belongs to this network, and takes over its clock. */
enum err db_read_meta(struct db *d);
/* Updates the tables meta, context and starts, within a transaction. */
int db_write_meta(struct db *d, const struct store_changes *c);

/* --- db_files.c --- */

/* Fails if the file or its log is not what it was at the last call. */
enum err db_watch_files(struct db *d);
bool db_has_room(const struct db *d, uint64_t bytes);
/* Puts a finished successor in the file's place, if there is one. */
enum err db_finish_succession(struct db *d, struct buf *aside);
/* Renames the closed file and its log; see db_set_aside. */
enum err db_rename_aside(struct db *d, const char *label, struct buf *name);
/* Makes the closed successor the one to be installed, also after a crash. */
enum err db_seal_successor(struct db *d);
void db_discard_successor(struct db *d);
/* The same at the start; also a finished one that is older than the file. */
void db_discard_leftovers(struct db *d);

#endif
