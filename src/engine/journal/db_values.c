/* The rows of values.db (docs/formats.md). */
#include "engine/journal/db_impl.h"

#include "wire/record.h"

/* Returns false if the row is damaged. */
static bool read_row(sqlite3_stmt *row, db_reader *read, void *ctx)
{
	struct saved_value v = { .encoded.at = sql.column_blob(row, 1) };
	struct bytes rest;
	struct record r;

	v.encoded.n = (size_t)sql.column_bytes(row, 1);
	v.handled = (uint64_t)sql.column_int64(row, 3);
	rest = v.encoded;
	if (rest.at == NULL ||
	    crypto_checksum(rest.at, rest.n) != sql.column_int64(row, 2) ||
	    !records_are_valid(rest) || !record_next(&rest, &r))
		return false;
	read(ctx, &(struct ev_restore){ .value = &v });
	return true;
}

enum err db_load_values(struct db *d, db_reader *read, void *ctx)
{
	sqlite3_stmt *row = d->statements[GET_RECORDS];
	int64_t complete = 0;
	int rc;

	while (sql.step(row) == SQLITE_ROW)
		d->left_out |= !read_row(row, read, ctx);
	rc = sql.reset(row);
	if (rc == SQLITE_OK)
		rc = db_query(d,
			      "SELECT coalesce(max(complete), -count(*)) "
			      "FROM state",
			      &complete);
	if (rc != SQLITE_OK)
		return db_result(d, rc);
	d->progress = READ_ALL;
	if (d->left_out)
		return db_result(d, SQLITE_CORRUPT);
	read(ctx,
	     &(struct ev_restore){ .complete = complete > 0 && !d->salvaged,
				   .refused = complete < 0 });
	return db_prepare_writes(d);
}

static int put_record(struct db *d, const struct record *r,
		      const uint64_t *handled)
{
	struct call c = { .statement = d->statements[PUT_RECORD] };

	(void)sql.bind_text(c.statement, ++c.bound, record_stored_key(r).at,
			    (int)record_stored_key(r).n, SQLITE_STATIC);
	(void)sql.bind_blob(c.statement, ++c.bound, r->encoded.at,
			    (int)r->encoded.n, SQLITE_STATIC);
	call_number(&c, crypto_checksum(r->encoded.at, r->encoded.n));
	if (handled != NULL)
		call_number(&c, (int64_t)*handled);
	else
		(void)sql.bind_blob(c.statement, ++c.bound, NULL, 0, NULL);
	return call_run(&c);
}

enum err db_save_values(struct db *d, const struct value_changes *c)
{
	struct call state = { .statement = d->statements[PUT_COMPLETE] };
	struct bytes rest = c->records;
	struct record r;
	int rc;

	if (db_watch_files(d) != ERR_OK)
		return ERR_SYSTEM;
	rc = db_exec(d, "BEGIN");
	for (size_t i = 0; rc == SQLITE_OK && record_next(&rest, &r); i++)
		rc = put_record(d, &r, c->handled ? &c->handled[i] : NULL);
	if (c->state == SAVED_REFUSED) /* NULL; release 0.4.0 reads it as 0 */
		(void)sql.bind_blob(state.statement, 1, NULL, 0, NULL);
	else
		call_number(&state, c->state == SAVED_COMPLETE);
	if (rc == SQLITE_OK && c->state != SAVED_UNKNOWN)
		rc = call_run(&state);
	if (rc == SQLITE_OK)
		rc = db_write_network(d);
	return db_result(d, rc == SQLITE_OK ? db_exec(d, "COMMIT") : rc);
}

enum err db_empty_log(struct db *d)
{
	return db_checkpoint(d, SQLITE_CHECKPOINT_TRUNCATE);
}

enum err db_touch(struct db *d)
{
	if (db_watch_files(d) != ERR_OK)
		return ERR_SYSTEM;
	return db_result(d, db_exec(d, "PRAGMA application_id = 0"));
}
