/* Reads the rows of an SQLite file and its log page by page, without SQLite,
 * which can only reach a row through the pages above it, and stops at the first
 * bad frame of the log. The layout is that of
 * https://www.sqlite.org/fileformat2.html. All bytes are untrusted. */
#ifndef JOURNAL_RAW_H
#define JOURNAL_RAW_H

#include "base/err.h"

#define LOG_HEAD 32   /* bytes, of a -wal file */
#define FRAME_HEAD 24 /* before each of its pages */
#define RAW_COLUMNS_MAX 10

struct raw_value {
	enum { RAW_NULL, RAW_NUMBER, RAW_TEXT, RAW_BLOB } kind;
	int64_t number; /* of a text or blob, its size */
	const uint8_t *bytes;
};

/* The values are in the order of storage, which begins with the primary key. A
 * rowid replaces the NULL that stands for it. */
struct raw_row {
	size_t n;
	struct raw_value v[RAW_COLUMNS_MAX];
};

struct raw_scan {
	size_t page_bytes; /* if the file's header does not tell */
	/* Receives each row of each table; false stands for out of memory. */
	bool (*take)(void *ctx, const struct raw_row *row);
	void *ctx;
	size_t reads, failed_reads; /* of pages, set by raw_scan */
	size_t failed_tail;         /* those beyond the last intact commit */
};

/* Skips the pages that are damaged or unreadable. The file must not be open in
 * SQLite, which would lose its lock. ERR_NOMEM; ERR_SYSTEM with errno. */
enum err MUST_CHECK raw_scan(const char *path, struct raw_scan *s);
/* Returns ERR_SYNTAX if the log has intact commits after a bad frame. With
 * pages below 4 KiB, any frame after a bad header counts too. Also ERR_NOMEM;
 * ERR_SYSTEM with errno. */
enum err MUST_CHECK raw_check_log(const char *path, size_t page_bytes);
/* Makes the header of a log in which only frames with that salt are valid. */
void raw_make_log_head(uint8_t head[LOG_HEAD], size_t page_bytes,
		       uint64_t salt);

#endif
