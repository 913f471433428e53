#include "engine/journal/raw.h"

#include "base/rng.h"
#include "engine/journal/sqlite.h"
#include "test.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PAGE 512

static char path[32];
static struct {
	size_t rows;
	int64_t sum;
} seen;

static bool take(void *ctx, const struct raw_row *row)
{
	(void)ctx;
	seen.rows++;
	for (size_t i = 0; i < row->n; i++) {
		const struct raw_value *v = &row->v[i];

		seen.sum = (int64_t)((uint64_t)seen.sum + (uint64_t)v->number);
		if (v->kind >= RAW_TEXT && v->number > 0)
			seen.sum ^= v->bytes[v->number - 1];
	}
	return true;
}

static void scan(void)
{
	struct raw_scan s = { .page_bytes = PAGE, .take = take };

	memset(&seen, 0, sizeof seen);
	assert_int_equal(raw_scan(path, &s), ERR_OK);
}

/* 40 rows with overflow pages are left of 80, and 80 without a rowid. */
static int set_up(void **state)
{
	sqlite3 *db;

	(void)state;
	strcpy(path, "/tmp/test_raw.XXXXXX");
	close(mkstemp(path));
	assert_null(sql_load());
	assert_int_equal(sql.open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL),
			 0);
	return sql.exec(db,
			"PRAGMA page_size = 512; PRAGMA secure_delete = OFF;"
			"PRAGMA synchronous = OFF;"
			"CREATE TABLE a (id INTEGER PRIMARY KEY, b);"
			"CREATE TABLE k (n PRIMARY KEY, b) WITHOUT ROWID;"
			"WITH n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n "
			"LIMIT 80) INSERT INTO a SELECT i, zeroblob(i * 30) "
			"FROM n;"
			"INSERT INTO k SELECT -1000 * id, zeroblob(id * 2) "
			"FROM a;"
			"DELETE FROM a WHERE id <= 40",
			NULL, NULL, NULL) +
	       sql.close(db);
}

static int tear_down(void **state)
{
	(void)state;
	return unlink(path);
}

TEST_WITH(intact_file_gives_each_live_row_once, set_up, tear_down)
{
	const int64_t upper = 40 * 121 / 2, all = 80 * 81 / 2;

	scan();
	assert_int_equal(seen.rows, 120);
	assert_int_equal(seen.sum, upper * 31 + all * (2 - 1000));
}

TEST_WITH(random_damage_is_survived, set_up, tear_down)
{
	int fd = open(path, O_RDWR);
	off_t size = lseek(fd, 0, SEEK_END);
	struct rng rng;

	rng_init(&rng, 1);
	for (int round = 0; round < 400; round++) {
		for (int i = 0; i < 25; i++) {
			uint8_t byte = (uint8_t)rng_u64(&rng);
			off_t at = (off_t)rng_below(&rng, (uint64_t)size);

			at -= i == 0 ? at % PAGE / 16 * 16 : 0; /* a header */
			assert_int_equal(pwrite(fd, &byte, 1, at), 1);
		}
		scan();
		assert_true(round > 0 || seen.rows > 60);
	}
	close(fd);
}
