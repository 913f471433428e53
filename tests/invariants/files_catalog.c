/* Checks the whole catalog of file contents, once in each pass of its scheduler
 * and after each review of the room for folders. The caller holds content.mu.
 */
#include "engine/files/file_batch.h"

#include "core/files/sketch.h"
#include "invariant.h"

#include <errno.h>

WRAP(surplus_start_eviction);
WRAP(file_batch_find_relayed);
WRAP(room_recheck_folders);

/* Sums over all blobs, to compare with the counters of the catalog. */
struct totals {
	uint64_t keys, part_keys, private_keys, holds, jobs, served, indexes;
	uint64_t charged, current, missing;
	uint64_t preparing; /* bytes of partial files that may not exist yet */
};

static void check_flags(const struct content *c, const struct blob *b)
{
	INVARIANT(b->on_disk ||
		  !(b->whole || b->charged > 0 || b->label_saved));
	INVARIANT(!b->needs_verify || b->whole);
	INVARIANT(!b->delete_partial || b->needs_cleanup);
	INVARIANT(!b->evicting || c->room.dropping);
	INVARIANT(b->batch == NULL || (b->jobs > 0 && c->batch_count > 0));
	INVARIANT(b->download != NULL || b->jobs <= 1);
	INVARIANT(b->drop_serial != UINT64_MAX || b->holds > 0);
	INVARIANT(b->part_keys <= b->keys && b->private_count <= b->keys);
	INVARIANT((b->private_keys == NULL) == (b->private_count == 0));
	INVARIANT(b->uploads <= b->holds);
	INVARIANT(b != c->verified_part || b->jobs > 0);
	INVARIANT(b->stored_ms == 0 || b->pinned);
	INVARIANT(b->favored_ms <= c->favored_ms);
	INVARIANT(b->keys > 0 || b->drop_serial != 0 || b->given_up);
	if (b->keys == 0)
		return;
	INVARIANT(!b->whole || b->charged >= b->ref.size || b->needs_verify);
	/* Current content is not marked as replaced, or for removal. */
	INVARIANT(versions_at(c, b->slot)->current == b);
	INVARIANT(b->drop_serial == 0 && !b->given_up);
	INVARIANT(b->replaced_ms == 0 && b->keep_until_ms == 0);
}

/* Checks the connections of a download, and returns their number. */
static unsigned check_connections(const struct blob *b)
{
	unsigned n = 0;

	for (unsigned i = 0; i < SOURCES_MAX; i++) {
		const struct source_conn *conn = b->download->conns[i];

		INVARIANT(conn != NULL ||
			  b->download->pieces.offers[i] == NULL);
		if (conn == NULL)
			continue;
		n++;
		INVARIANT(conn->answered ||
			  (conn->since_ms == 0 && !conn->leads));
		INVARIANT(!conn->leads || conn->cost == COST_LAN);
		if (b->batch != NULL)
			INVARIANT(i == 0 && conn == b->batch->conn);
		else
			INVARIANT(conn->since_ms == 0 || b->progress > 0);
	}
	return n;
}

/* A download has reserved its whole size. Its jobs are its connections, and at
 * most one job on the disk once it has all pieces or has ended. */
static void check_download(const struct blob *b)
{
	const struct download *d = b->download;
	unsigned connections = check_connections(b);

	INVARIANT(b->on_disk && b->charged >= b->ref.size);
	INVARIANT(b->jobs == connections || b->jobs == connections + 1);
	INVARIANT(!d->indexing || connections > 0);
	INVARIANT(!d->search.widen_at_once || d->no_base);
	if (d->chunks != NULL && !d->indexing)
		INVARIANT(b->progress >= d->chunks->pieces);
	if (b->needs_cleanup)
		return;
	INVARIANT(!b->whole && d->list != NULL);
	INVARIANT(b->jobs == connections ||
		  d->pieces.verified == d->pieces.count);
	if (d->has_hashes || b->batch != NULL)
		INVARIANT(d->pieces.size == b->ref.size);
	else
		INVARIANT(d->pieces.size == file_piece_list_bytes(b->ref.size));
}

/* A folder is whole exactly if none of its parts is missing. */
static void check_folder(const struct folder_parts *m)
{
	uint64_t size = 0;

	if (m->sum.state == FILE_UNKNOWN) /* the parts are not counted yet */
		return;
	for (size_t i = 0; i < m->count; i++)
		size += m->parts[i].size;
	INVARIANT(m->sum.folder_size == size);
	INVARIANT(m->sum.received >= m->sum.folder_held);
	INVARIANT((m->sum.state == FILE_WHOLE) == (m->sum.parts_missing == 0));
	if (m->sum.state == FILE_WHOLE)
		INVARIANT(m->sum.folder_held == size && m->unnamed_ms == 0);
}

static struct totals check_blobs(const struct content *c)
{
	struct totals sum = { 0 };

	for (const struct blob *b = c->blobs; b != NULL; b = b->next) {
		check_flags(c, b);
		if (b->download != NULL)
			check_download(b);
		else if (b->jobs > 0)
			sum.preparing += b->charged;
		if (b->mirror != NULL)
			check_folder(b->mirror);
		sum.keys += b->keys;
		sum.part_keys += b->part_keys;
		sum.private_keys += b->private_count;
		sum.holds += b->holds;
		sum.jobs += b->jobs;
		sum.served += b->served[0] + b->served[1];
		sum.indexes += b->mirror != NULL;
		sum.charged += b->charged;
		sum.current += b->keys > 0 ? b->charged : 0;
		sum.missing += blob_is_wanted(b) && !b->whole;
	}
	return sum;
}

static void check_replaced(const struct blob *b, uint32_t slot)
{
	if (b != NULL)
		INVARIANT(b->keys == 0 && b->slot == slot &&
			  b->drop_serial != 0);
}

/* The blobs count each key once, and a key's old versions have no gap. */
static void check_keys(const struct content *c, const struct totals *sum)
{
	uint64_t keys = 0, part_keys = 0, private_keys = 0;

	for (uint32_t slot = 0; slot < slot_count(c); slot++) {
		const struct versions *v = versions_at(c, slot);

		if (v == NULL)
			continue;
		keys++;
		part_keys += v->is_part;
		private_keys += v->is_private;
		INVARIANT(v->current->keys > 0);
		INVARIANT(v->room_error == 0 || c->room.refuses);
		check_replaced(v->partial, slot);
		for (size_t i = 0; i < VERSIONS_MAX; i++) {
			check_replaced(v->old[i], slot);
			INVARIANT(i == 0 || v->old[i] == NULL ||
				  v->old[i - 1] != NULL);
		}
	}
	INVARIANT(sum->keys == keys && sum->part_keys == part_keys);
	INVARIANT(sum->private_keys == private_keys);
}

/* Each open file of a batch points back to the batch. */
static void check_batch(const struct file_batch *t)
{
	unsigned large = 0;

	INVARIANT(t->credit <= BATCH_OPEN_MAX);
	INVARIANT(t->end - t->first <= BATCH_OPEN_MAX);
	INVARIANT(t->plan_at <= t->plan_count);
	for (unsigned i = t->first; i != t->end; i++) {
		const struct blob *b = t->files[i % BATCH_OPEN_MAX].blob;

		INVARIANT(b != NULL ? b->batch == t : i != t->first);
		large += b != NULL && b->ref.size >= LAN_BYTES;
	}
	INVARIANT(large <= t->lan_taken);
}

void __wrap_surplus_start_eviction(struct content *c)
{
	struct totals sum = check_blobs(c);

	check_keys(c, &sum);
	INVARIANT(c->batch_count <= FAST_FILES);
	for (unsigned i = 0; i < c->batch_count; i++)
		check_batch(c->batches[i]);
	/* Running uploads have reserved the quota that no blob accounts for. */
	INVARIANT(c->used >= sum.charged);
	INVARIANT(c->promised <= c->used - sum.charged + sum.preparing);
	INVARIANT(c->served >= sum.served);
	INVARIANT(c->room.paused_ms == 0 || c->room.failures > 0);
	/* The pass counts each blob before its cleanup, and before a later
	 * folder index asks for it. */
	INVARIANT(c->current >= sum.current);
	INVARIANT(c->missing >= sum.missing || sum.indexes > 0);
	/* Nothing is in use any more in the last pass, at the daemon's stop. */
	if (c->closing && c->me->content == NULL) {
		INVARIANT(sum.jobs == 0 && sum.holds == 0 && c->served == 0);
		INVARIANT(c->used == sum.charged);
		INVARIANT(c->batch_count == 0 && !c->room.dropping);
	}
	__real_surplus_start_eviction(c);
}

/* At the start of a pass, the uplink counts as full only if there is a
 * download. */
const struct blob *__wrap_file_batch_find_relayed(const struct content *c,
						  int64_t now_ms)
{
	const struct blob *b = c->saturated ? c->blobs : NULL;

	while (b != NULL && b->download == NULL)
		b = b->next;
	INVARIANT(!c->saturated || b != NULL);
	return __real_file_batch_find_relayed(c, now_ms);
}

/* A blob is refused if all of its keys are. While any key is refused,
 * room.admitted covers the missing bytes of the parts that fit. */
static void check_refusals(const struct content *c)
{
	uint64_t refused = 0, counted = 0, lacking = 0;

	for (const struct blob *b = c->blobs; b != NULL; b = b->next)
		counted += b->refused_keys;
	for (uint32_t slot = 0; slot < slot_count(c); slot++) {
		const struct versions *v = versions_at(c, slot);
		const struct blob *b = v != NULL ? v->current : NULL;
		uint64_t bytes;

		if (b == NULL)
			continue;
		bytes = blob_needs_space(b) ? b->ref.size - b->charged : 0;
		lacking += bytes;
		refused += v->room_error != 0;
		INVARIANT((b->room_error != 0) == (b->refused_keys == b->keys));
		if (!c->room.refuses || b->keys > b->part_keys ||
		    !blob_is_wanted(b))
			continue;
		INVARIANT(b->counted && (b->automatic || !b->kept));
		INVARIANT(v->room_error != 0 || c->room.admitted >= bytes);
	}
	INVARIANT(counted == refused && c->room.refuses == (refused > 0));
	INVARIANT(!c->room.refuses || c->room.admitted <= lacking);
}

/* A review that runs out of memory leaves the refusals incomplete. */
void __wrap_room_recheck_folders(struct content *c)
{
	int64_t before_ms = c->room.review_ms;
	int error = errno;

	errno = 0;
	__real_room_recheck_folders(c);
	INVARIANT(c->room.review_ms != 0);
	if (c->room.review_ms != before_ms && errno != ENOMEM)
		check_refusals(c);
	errno = error;
}
