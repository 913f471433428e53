/* Shared by db.c (the file), db_read.c and db_write.c (its rows). Functions
 * that return int return SQLite's result codes. */
#ifndef JOURNAL_DB_IMPL_H
#define JOURNAL_DB_IMPL_H

#include "journal/db.h"
#include "journal/sqlite.h"

#define DB_NAME "messages.db"
#define DB_NUMBER_MAX (INT64_C(1) << 60) /* sums of two cannot overflow */

enum statement {
	GET_META,
	GET_RUNS,
	GET_BATCHES,
	GET_STARTS,
	PUT_START,
	PUT_META,
	PUT_RUN,
	PUT_BATCH,
	DROP_RUN,
	DROP_BATCH,
	STATEMENTS
};

struct db {
	const struct config *_Atomic *config;
	sqlite3 *handle; /* NULL: closed */
	sqlite3_stmt *statements[STATEMENTS];
	uint64_t id;
	bool loaded;
	int64_t last_row; /* the id of the node's row 0 */
	uint64_t incarnation;
	int64_t lost; /* as in struct store_changes */
	struct db_starts starts;
	/* The file has a clock of its own, which never goes back and counts the
	 * time between runs. */
	int64_t offset_ms; /* that clock minus clock_ms */
	int64_t skew_ms;   /* the wall clock minus that clock, as written */
	int64_t unnamed_ms;
	const struct config *described; /* by the meta table; only compared */
	int log_pages;
	char error[160];
	char path[CONFIG_TEXT_MAX + sizeof "/" DB_NAME];
};

/* Notes the reason of a failure. */
enum err db_result(struct db *d, int rc);
int db_exec(struct db *d, const char *statements);
const char *db_text(sqlite3_stmt *row, int column);
/* Sets *bad if the column is beyond DB_NUMBER_MAX. */
int64_t db_number(sqlite3_stmt *row, int column, bool *bad);

#endif
