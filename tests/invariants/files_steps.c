/* Checks the single steps in the life of a file's content, and of a batch of
 * small files. The caller holds content.mu. */
#include "engine/files/file_batch.h"

#include "invariant.h"

#include <errno.h>
#include <string.h>

WRAP(catalog_mark_awaited);
WRAP(catalog_retry_download);
WRAP(catalog_mark_damaged);
WRAP(catalog_fail_download);
WRAP(catalog_drop_download);
WRAP(label_set_from_record);
WRAP(label_set_replaced);
WRAP(label_mark_pinned);
WRAP(label_save);
WRAP(previous_add_version);
WRAP(previous_drop_version);
WRAP(previous_make_current);
WRAP(mirrors_folder_status);
WRAP(file_batch_claim_range);
WRAP(file_batch_save_hash_list);
WRAP(file_batch_remove_finished);
WRAP(file_batch_end_stalled);

/* --- requests and failures --- */

void __wrap_catalog_mark_awaited(struct blob *b)
{
	__real_catalog_mark_awaited(b);
	INVARIANT(b->asked && b->pinned && b->awaited_ms != 0);
}

void __wrap_catalog_retry_download(struct content *c, struct blob *b)
{
	__real_catalog_retry_download(c, b);
	INVARIANT(b == NULL || b->whole || (b->error == 0 && b->retry_ms == 0));
}

void __wrap_catalog_mark_damaged(struct content *c, struct blob *b)
{
	__real_catalog_mark_damaged(c, b);
	INVARIANT(!b->whole && b->needs_cleanup && b->examined_ms == 0);
}

void __wrap_catalog_fail_download(struct content *c, struct blob *b, int error)
{
	__real_catalog_fail_download(c, b, error);
	INVARIANT(b->needs_cleanup && b->error == error && b->retry_ms != 0);
}

/* The scheduler frees only a download that has ended and has no jobs. Deleting
 * the partial file frees its quota, and also deletes the label. */
void __wrap_catalog_drop_download(struct blob *b)
{
	INVARIANT(b->needs_cleanup && b->jobs == 0);
	if (b->delete_partial && !b->whole) {
		INVARIANT(b->charged == 0 && !b->label_saved);
		INVARIANT(!b->on_disk || !blob_is_denied_room(b));
	}
	__real_catalog_drop_download(b);
}

/* --- a label that has changed no longer counts as saved --- */

void __wrap_label_set_from_record(struct blob *b, const struct record *r)
{
	bool changes = label_version(b) != r->version;

	__real_label_set_from_record(b, r);
	INVARIANT(!changes || !b->label_saved);
	INVARIANT(b->label == NULL ||
		  b->release == (strstr(b->label,
					" " FILE_PREFIX
					"seedpeer.deploy.content.") != NULL));
}

void __wrap_label_set_replaced(struct blob *b, int64_t replaced_ms)
{
	bool changes = b->replaced_ms != replaced_ms;

	__real_label_set_replaced(b, replaced_ms);
	INVARIANT(b->replaced_ms == replaced_ms &&
		  !(changes && b->label_saved));
}

void __wrap_label_mark_pinned(struct blob *b)
{
	bool changes = !b->pinned;

	__real_label_mark_pinned(b);
	INVARIANT(b->pinned && !(changes && b->label_saved));
}

void __wrap_label_save(const struct content *c, struct blob *b)
{
	int error = errno;

	errno = 0;
	__real_label_save(c, b);
	INVARIANT(b->label_saved || b->label == NULL || !b->on_disk ||
		  errno != 0);
	errno = error;
}

/* --- an old version that leaves its key's list is marked as given up --- */

void __wrap_previous_add_version(struct versions *v, struct blob *old)
{
	const struct blob *oldest = v->old[VERSIONS_MAX - 1];

	__real_previous_add_version(v, old);
	if (!old->whole)
		return;
	INVARIANT(oldest == NULL || oldest->given_up || old->given_up);
	if (old->keys > 0)
		INVARIANT(old->shared && v->old[0] == NULL);
	else
		INVARIANT(old->replaced_ms != 0 && v->partial == NULL);
}

void __wrap_previous_drop_version(struct content *c, const struct blob *b)
{
	bool was_listed =
		previous_is_kept(c, b) && versions_at(c, b->slot)->partial != b;

	__real_previous_drop_version(c, b);
	INVARIANT(!previous_is_kept(c, b) && (b->given_up || !was_listed));
}

/* A key whose previous version moves to another key remembers that content. */
void __wrap_previous_make_current(struct content *c, struct blob *b,
				  uint32_t slot)
{
	const struct versions *v = versions_at(c, b->slot);
	bool moves =
		v != NULL && v->old[0] == b && slot != b->slot && !b->release;

	__real_previous_make_current(c, b, slot);
	INVARIANT(!moves || (b->shared && digest_equal(v->shared, b->ref.id)));
}

/* --- a complete folder reports all bytes of its index and its parts --- */

struct content_info __wrap_mirrors_folder_status(struct content *c,
						 struct blob *b)
{
	struct content_info info = __real_mirrors_folder_status(c, b);

	if (info.state == FILE_WHOLE && b->mirror != NULL) {
		INVARIANT(info.folder_size ==
			  b->mirror->sum.folder_size + b->ref.size);
		INVARIANT(info.folder_held == info.folder_size);
	}
	return info;
}

/* --- batches --- */

/* Each file that joins a batch costs one credit. */
struct batch_file *
__wrap_file_batch_claim_range(struct content *c, struct file_batch *t,
			      uint32_t most, struct extent *out) NEEDS(c->mu)
{
	unsigned credit = t->credit, end = t->end;
	struct batch_file *file =
		__real_file_batch_claim_range(c, t, most, out);

	INVARIANT(t->credit + (t->end - end) <= credit);
	INVARIANT(file == NULL || (file->requests > 0 && !t->ending));
	return file;
}

int __wrap_file_batch_save_hash_list(struct content *c, struct blob *b,
				     struct bytes list)
{
	uint64_t received =
		c->received + (b->download->has_hashes ? 0 : list.n);
	int error = __real_file_batch_save_hash_list(c, b, list);

	INVARIANT(error != 0 ||
		  (b->download->has_hashes && c->received == received));
	return error;
}

/* A file with all pieces has no open request, and earns the batch credit. */
void __wrap_file_batch_remove_finished(struct content *c, struct file_batch *t)
	NEEDS(c->mu)
{
	unsigned credit = t->credit;

	for (unsigned i = t->first; i != t->end; i++) {
		const struct batch_file *file = &t->files[i % BATCH_OPEN_MAX];
		const struct blob *b = file->blob;

		INVARIANT(file->requests == 0 || file->named);
		if (b == NULL || b->needs_cleanup ||
		    b->download->pieces.verified < b->download->pieces.count)
			continue;
		INVARIANT(file->requests == 0);
		credit = batching_add_credit(t->credit);
	}
	__real_file_batch_remove_finished(c, t);
	INVARIANT(t->credit >= credit);
}

/* Each batch that the review ends counts as one change of the source. */
void __wrap_file_batch_end_stalled(struct content *c, int64_t now_ms)
{
	unsigned changes = c->batch_changes;

	for (unsigned i = 0; i < c->batch_count; i++)
		changes += !c->batches[i]->ending;
	__real_file_batch_end_stalled(c, now_ms);
	for (unsigned i = 0; i < c->batch_count; i++)
		changes -= !c->batches[i]->ending;
	INVARIANT(c->batch_changes == (c->missing > 0 ? changes : 0));
}
