/* Rows of values.db with seals, and its log, in real files. */
#include "engine/journal/db.h"

#include "io/os/files.h"
#include "owners.h"

#include <sqlite3.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <utime.h>

static struct config config;
static const struct config *_Atomic current = &config;
static struct db *db;
static struct buf rows; /* as last loaded */
static uint64_t handled;

static void take_row(void *ctx, const struct ev_restore *ev)
{
	(void)ctx;
	if (ev->value == NULL)
		return;
	buf_add(&rows, ev->value->encoded.at, ev->value->encoded.n);
	handled = ev->value->handled;
}

static void reopen(void)
{
	db_free(db);
	buf_reset(&rows);
	db = db_new(DB_VALUES, &current, NULL, 1);
	assert_int_equal(db_open(db), ERR_OK);
	assert_int_equal(db_load(db, take_row, NULL), ERR_OK);
}

static int setup(void **state)
{
	const char *why;

	(void)state;
	config_init(&config);
	assert_int_equal(config_set(&config, "seeds", "a", "127.0.0.1:1", &why),
			 ERR_OK);
	strcpy(config.peer.state_dir, "/tmp/test_db_values.XXXXXX");
	assert_non_null(mkdtemp(config.peer.state_dir));
	db = NULL;
	reopen();
	return 0;
}

static int teardown(void **state)
{
	const char *const suffixes[] = { "", "-wal", "-shm" };
	char path[CONFIG_TEXT_MAX + 32];

	(void)state;
	db_free(db);
	buf_free(&rows);
	EACH_ROW (i, suffixes) {
		(void)snprintf(path, sizeof path, "%s/values.db%s",
			       config.peer.state_dir, suffixes[i]);
		unlink(path);
	}
	return rmdir(config.peer.state_dir);
}

/* Saves the changes, and asserts the rows that a restart then finds. */
static void save(struct value_changes c, struct bytes expected)
{
	assert_int_equal(db_save_values(db, &c), ERR_OK);
	reopen();
	assert_int_equal(rows.len, expected.n);
	if (expected.n > 0)
		assert_memory_equal(rows.data, expected.at, expected.n);
}

/* Adds the trigger that releases 0.11.0 to 0.16.0 stored with a sealed row. */
static void add_keep_seal(void)
{
	static const char sql[] =
		"CREATE TRIGGER keep_seal AFTER UPDATE OF record "
		"ON records WHEN length(old.record) = length(new.record) + 113 "
		"AND substr(old.record, 1, length(new.record)) = new.record "
		"BEGIN UPDATE records SET record = old.record, "
		"checksum = old.checksum WHERE rowid = new.rowid; END";
	sqlite3 *handle;

	assert_int_equal(sqlite3_open(db_path(db), &handle), SQLITE_OK);
	db_free(db);
	db = NULL;
	assert_int_equal(sqlite3_exec(handle, sql, NULL, NULL, NULL),
			 SQLITE_OK);
	assert_int_equal(sqlite3_close(handle), SQLITE_OK);
	reopen();
}

TEST_WITH(a_stored_trigger_keep_seal_undoes_no_write, setup, teardown)
{
	/* The second record is shorter by the size of a seal. */
	static const size_t sizes[] = { 3 + SEAL_BYTES, 3, DELETED };

	add_keep_seal();
	EACH_ROW (i, sizes) {
		uint64_t mark = 77 + i;
		struct buf b = { 0 };
		struct value_changes c = { 0 };

		add_sealed(&b, OWNED "a", 1 + i, sizes[i]);
		c.records = bytes_of(&b);
		save(c, c.records);
		c.handled = &mark;
		save(c, c.records);
		assert_int_equal(handled, mark);
		buf_free(&b);
	}
}

TEST_WITH(a_row_is_dropped_only_if_it_has_not_been_replaced, setup, teardown)
{
	struct buf b = { 0 };
	struct bytes sealed, bare;

	add_sealed(&b, "file~" OWNED "a", 1, 3);
	sealed = bytes_of(&b);
	bare = first_record(sealed).encoded;
	save((struct value_changes){ .records = bare }, bare);
	save((struct value_changes){ .dropped = bare }, (struct bytes){ 0 });
	save((struct value_changes){ .records = bare }, bare);
	save((struct value_changes){ .records = sealed }, sealed);
	save((struct value_changes){ .dropped = bare }, sealed);
	buf_free(&b);
}

static void commit(const char *key, const char *text, bool marks)
{
	uint8_t data[99] = { 0 };
	struct buf b = { 0 };
	struct value_changes c = { .only_marks = marks, .handled = &handled };

	handled++;
	memcpy(data, text, strlen(text) + 1);
	record_add(&b, &(struct record){ .key = text_of(key),
					 .writer = text_of("w"),
					 .data = { data, sizeof data },
					 .version = 1 });
	c.records = bytes_of(&b);
	assert_int_equal(db_save_values(db, &c), ERR_OK);
	buf_free(&b);
}

static bool file_has(const char *suffix, const char *text)
{
	static char bytes[1 << 18];
	char path[CONFIG_TEXT_MAX + 128];
	FILE *file;
	size_t n;

	(void)snprintf(path, sizeof path, "%s%s", db_path(db), suffix);
	file = fopen(path, "rb");
	assert_non_null(file);
	n = fread(bytes, 1, sizeof bytes, file);
	assert_int_equal(fclose(file), 0);
	assert_compare(n, <, sizeof bytes);
	return memmem(bytes, n, text, strlen(text)) != NULL;
}

static void scrub(const char *kept, const char *replaced, bool log_stays)
{
	assert_int_equal(db_scrub_wal(db), ERR_OK);
	assert_true(file_has("", kept));
	assert_int_equal(file_has("-wal", kept), log_stays);
	assert_false(file_has("", replaced));
	assert_false(file_has("-wal", replaced));
}

TEST_WITH(a_log_of_current_records_is_reused, setup, teardown)
{
	commit("a", "first", false);
	assert_int_equal(db_truncate_wal(db), ERR_OK);
	commit("a", "second", false);
	scrub("second", "first", true);
	commit("a", "third", false);
	scrub("third", "second", true);
	commit("a", "fourth", false);
	commit("a", "fourth", true);
	scrub("fourth", "third", true);
}

TEST_WITH(a_log_with_a_replaced_record_is_emptied, setup, teardown)
{
	commit("a", "first", false);
	assert_int_equal(db_truncate_wal(db), ERR_OK);
	commit("a", "second", false);
	commit("a", "third", false);
	commit("a", "third", true);
	scrub("third", "second", false);
}

TEST_WITH(the_rest_of_a_longer_pass_is_erased, setup, teardown)
{
	commit("a", "first", false);
	assert_int_equal(db_truncate_wal(db), ERR_OK);
	commit("a", "second", false);
	commit("a", "second", true);
	scrub("second", "first", true);
	commit("a", "third", false);
	scrub("third", "second", false);
}

/* --- copies --- */

static const char *path_of(const char *suffix)
{
	static char path[CONFIG_TEXT_MAX + 32];

	(void)snprintf(path, sizeof path, "%s/values.db%s",
		       config.peer.state_dir, suffix);
	return path;
}

static struct buf copy_of(const char *suffix)
{
	struct buf b = { 0 };

	assert_int_equal(files_read_path(path_of(suffix), 1 << 20, &b), ERR_OK);
	return b;
}

static void put_back(const char *suffix, struct buf b)
{
	FILE *file = fopen(path_of(suffix), "wb");

	assert_non_null(file);
	assert_int_equal(fwrite(b.data, 1, b.len, file), b.len);
	assert_int_equal(fclose(file), 0);
	buf_free(&b);
}

/* Starts on these files, which must be undamaged and have the text. */
static void start_on(struct buf file, struct buf log, const char *text)
{
	db_free(db);
	db = NULL;
	put_back("", file);
	put_back("-wal", log);
	reopen();
	assert_non_null(memmem(rows.data, rows.len, text, strlen(text)));
}

/* Leaves two commits of "second" in the log. */
static void fill_log(void)
{
	commit("a", "first", false);
	assert_int_equal(db_truncate_wal(db), ERR_OK);
	commit("a", "second", false);
	commit("a", "second", true);
}

TEST_WITH(a_reused_log_is_not_replayed_over_a_backup, setup, teardown)
{
	struct buf backup;

	fill_log();
	backup = copy_of("");
	scrub("second", "first", true);
	start_on(backup, copy_of("-wal"), "first");
}

TEST_WITH(commits_to_a_reused_log_survive_crashes, setup, teardown)
{
	fill_log();
	scrub("second", "first", true);
	commit("a", "third", false);
	start_on(copy_of(""), copy_of("-wal"), "third");
	fill_log();
	scrub("second", "first", true);
	start_on(copy_of(""), copy_of("-wal"), "second");
	commit("a", "fourth", false);
	start_on(copy_of(""), copy_of("-wal"), "fourth");
}

TEST_WITH(a_power_loss_may_undo_the_reset_of_the_log, setup, teardown)
{
	struct buf log;

	fill_log();
	log = copy_of("-wal");
	scrub("second", "first", true);
	start_on(copy_of(""), log, "second");
}

TEST_WITH(a_start_takes_back_a_time_in_the_future, setup, teardown)
{
	struct utimbuf later = { .modtime = time(NULL) + 3600 };
	struct stat st;

	fill_log();
	db_free(db);
	db = NULL;
	assert_int_equal(utime(path_of(""), &later), 0);
	reopen();
	assert_int_equal(stat(path_of(""), &st), 0);
	assert_compare(st.st_mtime, <, later.modtime);
}

TEST_WITH(a_stop_leaves_an_empty_log_and_a_later_second, setup, teardown)
{
	struct stat before, after;

	fill_log();
	assert_int_equal(stat(path_of(""), &before), 0);
	db_free(db);
	db = NULL;
	assert_int_equal(stat(path_of(""), &after), 0);
	assert_compare(after.st_mtime, >, before.st_mtime);
	assert_int_equal(stat(path_of("-wal"), &after), 0);
	assert_int_equal(after.st_size, 0);
}
