/* Writes batches and the records of runs. */
#include "journal/db_impl.h"

#include "base/crypto.h"
#include "io/clock.h"

#include <stdlib.h>

#define SKEW_MS 20 /* a smaller step of the wall clock is not worth a write */

/* A statement whose parameters are bound in order. */
struct call {
	sqlite3_stmt *statement;
	int bound, rc;
};

static void bind_number(struct call *c, int64_t value)
{
	(void)sql.bind_int64(c->statement, ++c->bound, value);
}

/* NULL stands for a text that there was no memory for. */
static void bind_text(struct call *c, const char *text)
{
	if (text == NULL || sql.bind_text(c->statement, ++c->bound, text, -1,
					  SQLITE_TRANSIENT) != SQLITE_OK)
		c->rc = SQLITE_NOMEM;
}

static void bind_and_free(struct call *c, struct buf *text)
{
	bind_text(c, buf_text(text));
	buf_free(text);
}

static void bind_run(struct call *c, const struct identity *run)
{
	bind_text(c, addr_text(&run->addr).s);
	bind_number(c, (int64_t)run->incarnation);
}

static void add_pair(struct buf *text, uint64_t first, int64_t second)
{
	buf_fmt(text, "%s%llu %lld", text->len > 0 ? " " : "",
		(unsigned long long)first, (long long)second);
}

static void bind_ranges(struct call *c, const struct ranges *set)
{
	struct buf text = { 0 };

	for (size_t i = 0; i < set->n; i++)
		add_pair(&text, set->v[i].first, (int64_t)set->v[i].last);
	bind_and_free(c, &text);
}

static int run(struct call *c)
{
	if (c->rc != SQLITE_OK)
		return c->rc;
	(void)sql.step(c->statement);
	return sql.reset(c->statement);
}

/* --- rows --- */

static int put_batch(struct db *d, const struct saved_batch *b)
{
	const struct batch *batch = b->v.batch;
	const uint8_t *frames =
		batch->bytes + batch_item(batch, b->v.first)->at;
	struct call c = { .statement = d->statements[PUT_BATCH] };

	bind_number(&c, d->last_row + b->row);
	bind_number(&c, b->came_ms + d->offset_ms);
	bind_text(&c, addr_is_none(&b->from) ? "" : addr_text(&b->from).s);
	bind_number(&c, b->hops);
	bind_number(&c, b->own + b->single);
	bind_number(&c, batch->key[0] != '\0');
	bind_number(&c, crypto_checksum(frames, slice_bytes(&b->v)));
	(void)sql.bind_blob(c.statement, ++c.bound, frames,
			    (int)slice_bytes(&b->v), SQLITE_STATIC);
	return run(&c);
}

static int put_run(struct db *d, const struct saved_run *r)
{
	struct call c = { .statement = d->statements[PUT_RUN] };
	struct buf timeline = { 0 };

	bind_run(&c, &r->id);
	bind_number(&c, r->own);
	bind_number(&c, (int64_t)r->acked);
	bind_number(&c, r->dated);
	bind_number(&c, (int64_t)r->undated);
	bind_number(&c, r->active_ms + d->offset_ms);
	bind_ranges(&c, &r->evicted);
	bind_ranges(&c, &r->absent);
	for (size_t i = 0; i < r->stamp_count; i++)
		add_pair(&timeline, r->stamps[i].seq,
			 r->stamps[i].ms + d->offset_ms);
	bind_and_free(&c, &timeline);
	return run(&c);
}

static int drop_run(struct db *d, const struct identity *id)
{
	struct call c = { .statement = d->statements[DROP_RUN] };

	bind_run(&c, id);
	return run(&c);
}

static int drop_batch(struct db *d, int64_t row)
{
	struct call c = { .statement = d->statements[DROP_BATCH] };

	bind_number(&c, d->last_row + row);
	return run(&c);
}

static int64_t skew_ms(const struct db *d)
{
	int64_t now_ms = clock_ms() + d->offset_ms;

	return clock_wall_ms() - now_ms;
}

bool db_is_outdated(const struct db *d)
{
	return d->described != *d->config ||
	       llabs(skew_ms(d) - d->skew_ms) > SKEW_MS;
}

static int put_meta(struct db *d, int64_t unnamed_ms)
{
	struct call c = { .statement = d->statements[PUT_META] };
	const struct config *config = *d->config;
	struct buf seeds = { 0 };

	if (!db_is_outdated(d) && unnamed_ms == d->unnamed_ms)
		return SQLITE_OK;
	d->described = config;
	d->skew_ms = skew_ms(d);
	d->unnamed_ms = unnamed_ms;
	config_seeds_print(config, &seeds);
	bind_number(&c, (int64_t)d->id);
	bind_text(&c, config->peer.network);
	bind_and_free(&c, &seeds);
	bind_number(&c, *config->security.key_file != '\0');
	bind_number(&c, clock_ms() + d->offset_ms);
	bind_number(&c, d->skew_ms);
	bind_number(&c,
		    unnamed_ms != INT64_MIN ? unnamed_ms + d->offset_ms : 0);
	return run(&c);
}

static int put_start(struct db *d, int64_t lost)
{
	struct call c = { .statement = d->statements[PUT_START] };

	if (d->described != NULL && lost == d->lost)
		return SQLITE_OK;
	d->lost = lost;
	bind_number(&c, (int64_t)d->incarnation);
	bind_number(&c, d->last_row);
	bind_number(&c, lost != INT64_MIN ? d->last_row + lost : 0);
	return run(&c);
}

/* --- transactions; closing the file rolls a failed one back --- */

enum err db_append(struct db *d, const struct saved_batch *b)
{
	return db_result(d, put_batch(d, b));
}

enum err db_apply(struct db *d, const struct store_changes *c)
{
	const struct identity *ids = (const void *)c->dropped_runs.data;
	const int64_t *rows = (const void *)c->dropped_rows.data;
	const struct saved_run *runs = (const void *)c->runs.data;
	const struct saved_batch *batches = (const void *)c->batches.data;
	int rc = db_exec(d, "BEGIN");

	for (size_t i = 0;
	     rc == SQLITE_OK && i < c->dropped_runs.len / sizeof *ids; i++)
		rc = drop_run(d, &ids[i]);
	for (size_t i = 0;
	     rc == SQLITE_OK && i < c->dropped_rows.len / sizeof *rows; i++)
		rc = drop_batch(d, rows[i]);
	for (size_t i = 0; rc == SQLITE_OK && i < c->runs.len / sizeof *runs;
	     i++)
		rc = put_run(d, &runs[i]);
	for (size_t i = 0;
	     rc == SQLITE_OK && i < c->batches.len / sizeof *batches; i++)
		rc = put_batch(d, &batches[i]);
	if (rc == SQLITE_OK)
		rc = put_start(d, c->lost);
	if (rc == SQLITE_OK)
		rc = put_meta(d, c->unnamed_ms);
	return db_result(d, rc == SQLITE_OK ? db_exec(d, "COMMIT") : rc);
}
