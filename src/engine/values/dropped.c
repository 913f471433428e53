/* Drops the rows of values.db that an earlier release stored and this one
 * rejects, such as unsigned records of owned keys. Also saves the list of keys
 * in doubt (core/values/table/doubts.h) across restarts. */
#include "engine/values/values_impl.h"

#include "engine/delivery/value_format.h"
#include "io/os/clock.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define DOUBTS_FILE "values.unknown"
#define RETRY_MS 10000

static bool is_own_write(const struct config *c, const struct record *r)
{
	const char *name = c->peer.about.name;

	if (*name == '\0')
		return addr_parse(r->writer.at, r->writer.n,
				  &(struct addr){ 0 });
	return r->writer.n == strnlen(name, WRITER_MAX) &&
	       memcmp(r->writer.at, name, r->writer.n) == 0;
}

bool dropped_keep_if_own(struct values *v, const struct record *r)
{
	if (!is_own_write(v->me->config, r))
		return false;
	value_format(&v->dropped.own, r, true);
	return true;
}

bool dropped_reject_row(struct values *v, struct value_table *t,
			const struct record *r)
{
	struct dropped *d = &v->dropped;
	bool stray = record_is_unstorable(r);

	if (!stray && (r->sealed || !is_owned_key(r->key)))
		return false;
	buf_add(&d->rows, r->encoded.at, r->encoded.n);
	/* A stray row may have overwritten a file's row, including its hook
	 * mark. */
	v->disk.file.lost_rows |= stray;
	if (stray || !table_would_accept(t, r))
		return true;
	doubts_add(&t->doubts, r->key);
	d->keys++;
	d->own_keys += dropped_keep_if_own(v, r);
	return true;
}

/* --- saving the keys in doubt --- */

enum err dropped_open(struct values *v)
{
	struct dropped *d = &v->dropped;
	SCOPED_BUF lines = {};
	enum err e = state_copy(&d->state, v->me->state);
	struct doubts *doubts;

	if (e != ERR_OK)
		return e;
	e = state_read(d->state, DOUBTS_FILE, DOUBTS_MAX_BYTES, &lines);
	doubts = &hub_lock_values(v->me->hub)->doubts;
	if (e == ERR_OK)
		doubts_restore(doubts,
			       (struct plain_text){ lines.data, lines.len });
	else if (e != ERR_NOT_FOUND)
		doubts_add_all(doubts);
	hub_unlock_values(v->me->hub);
	d->has_file = e != ERR_NOT_FOUND;
	return ERR_OK;
}

/* Copies the lines that DOUBTS_FILE lacks, and returns whether any key is in
 * doubt. After a start it copies all, so that a rewrite removes any torn
 * line. */
static bool copy_unsaved_doubts(struct values *v, struct buf *lines)
{
	struct dropped *d = &v->dropped;
	const struct doubts *doubts = &hub_lock_values(v->me->hub)->doubts;
	bool exist = doubts_exist(doubts);

	if (d->ends != doubts->ends)
		d->saved = 0;
	d->ends = doubts->ends;
	if (doubts->lines.len > d->saved)
		buf_add(lines, doubts->lines.data + d->saved,
			doubts->lines.len - d->saved);
	hub_unlock_values(v->me->hub);
	return exist;
}

bool dropped_save_doubts(struct values *v)
{
	struct dropped *d = &v->dropped;
	SCOPED_BUF lines = {};
	enum err e = ERR_OK;

	if (clock_ms() < d->retry_ms && !v->closing)
		return false;
	if (!copy_unsaved_doubts(v, &lines) && d->has_file)
		d->has_file = unlink(state_path(d->state, DOUBTS_FILE)) != 0 &&
			      errno != ENOENT;
	if (lines.failed)
		e = ERR_NOMEM;
	else if (lines.len > 0 && d->saved == 0)
		e = state_write(d->state, DOUBTS_FILE, lines.data, lines.len);
	else if (lines.len > 0)
		e = state_append(d->state, DOUBTS_FILE, lines.data, lines.len);
	d->has_file |= lines.len > 0;
	d->saved += e == ERR_OK ? lines.len : 0;
	d->retry_ms = e == ERR_OK ? 0 : clock_ms() + RETRY_MS;
	return e == ERR_OK;
}

/* --- deleting the rejected rows --- */

static enum err export_dropped_writes(struct values *v)
{
	struct dropped *d = &v->dropped;
	enum err e = ERR_NOMEM;
	SCOPED_BUF all = {};
	char reason[160];

	if (!d->own.failed)
		e = state_read(d->state, DROPPED_FILE, SIZE_MAX - 1, &all);
	buf_add(&all, d->own.data, d->own.len);
	if (e == ERR_OK || e == ERR_NOT_FOUND)
		e = all.failed ? ERR_NOMEM
			       : state_write(d->state, DROPPED_FILE, all.data,
					     all.len);
	(void)snprintf(reason, sizeof reason, DROPPED_FILE ": %s",
		       e == ERR_SYSTEM ? strerror(errno) : err_text(e));
	return e == ERR_OK ? e : db_fail(v->disk.file.db, ERR_SYSTEM, reason);
}

static void log_dropped(struct values *v)
{
	struct dropped *d = &v->dropped;

	log_warn(v->me->log, "values",
		 "values.db: dropped %zu owned key%s that an earlier release "
		 "stored without a signature",
		 d->keys, d->keys == 1 ? "" : "s");
	if (d->own_keys > 0)
		log_warn(v->me->log, "values",
			 "%zu of them may exist nowhere else; check %s, and "
			 "import it with put --json",
			 d->own_keys, state_path(d->state, DROPPED_FILE));
}

/* Deletes the rejected rows in several commits, as the disk may be nearly
 * full. */
static enum err delete_rows(struct values *v)
{
	struct bytes rest = bytes_of(&v->dropped.rows);
	struct db *db = v->disk.file.db;
	enum err e = ERR_OK;

	while (e == ERR_OK && rest.n > 0) {
		struct value_changes c = { .dropped = rest };
		size_t left = db_records_max(db);

		for (struct record r; left-- > 0 && record_next(&rest, &r);)
			;
		c.dropped.n -= rest.n;
		e = db_save_values(db, &c);
		if (e == ERR_OK)
			e = db_run_maintenance(db);
	}
	return e;
}

/* A rejected row that cannot be deleted is skipped again at the next start. */
enum err dropped_purge_rows(struct values *v)
{
	struct dropped *d = &v->dropped;
	enum err e = d->own.len > 0 || d->own.failed ? export_dropped_writes(v)
						     : ERR_OK;

	if (e != ERR_OK)
		return e;
	if (d->keys > 0)
		log_dropped(v);
	d->keys = d->own_keys = 0;
	buf_free(&d->own);
	if (d->rows.len > 0 && dropped_save_doubts(v) &&
	    (d->saved == 0 || state_sync(d->state, DOUBTS_FILE) == ERR_OK))
		e = delete_rows(v);
	buf_free(&d->rows);
	return e;
}

void dropped_free(struct dropped *d)
{
	state_close(d->state);
	buf_free(&d->rows);
	buf_free(&d->own);
}
