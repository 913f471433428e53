/* Keeps the previous content of a key until its successor is whole, and then
 * for a while as an unlinked file, from which others can get differences. */
#include "content/content_impl.h"

#include "io/os/clock.h"
#include "io/os/files.h"
#include "member/hub_values.h"

#include <fcntl.h>

#define UNLINKED_MS 3600000 /* replaced content stays open as a base */

/* Returns where the blob is noted as previous content, or NULL. */
static struct blob **place_of(const struct content *c, const struct blob *b)
{
	struct versions *v = versions_at(c, b->slot);

	if (v != NULL && v->previous == b)
		return &v->previous;
	return v != NULL && v->partial == b ? &v->partial : NULL;
}

void previous_note(struct versions *v, struct blob *old)
{
	if (old->whole && old->keys > 0) {
		v->shared = old->ref.id;
		old->shared = true;
	} else if (old->whole) {
		*v = (struct versions){ v->current, .previous = old };
	} else if (old->keys == 0 && old->download != NULL &&
		   old->download->listed && old->download->pieces.held > 0) {
		v->partial = old;
	}
}

bool previous_hand_over(struct content *c, struct blob *b)
{
	if (!b->shared || !b->whole || place_of(c, b) == NULL)
		return false;
	for (uint32_t slot = 0; slot < slot_count(c); slot++) {
		struct versions *v = versions_at(c, slot);
		struct record r;

		if (v == NULL || !digest_equal(v->shared, b->ref.id) ||
		    v->current->whole)
			continue;
		previous_forget(c, b);
		b->slot = slot;
		previous_note(v, b);
		r = value_record(table_at(hub_lock_values(c->me->hub), slot));
		r.version = 0; /* a restart finds it replaced */
		label_set(b, &r);
		hub_unlock_values(c->me->hub);
		label_save(c, b);
		return true;
	}
	return false;
}

void previous_forget(struct content *c, const struct blob *b)
{
	struct blob **place = place_of(c, b);

	if (place != NULL)
		*place = NULL;
}

void previous_reuse(struct content *c, struct blob *b)
{
	if (b->whole && place_of(c, b) != NULL) {
		versions_at(c, b->slot)->shared = b->ref.id;
		b->shared = true;
	}
	previous_forget(c, b);
}

bool previous_is_needed(const struct content *c, const struct blob *b)
{
	const struct blob *next =
		place_of(c, b) != NULL ? versions_at(c, b->slot)->current : NULL;

	return next != NULL && (!next->whole || next->suspect);
}

/* --- unlinked content --- */

static void release(struct content *c, struct unlinked *u)
{
	if (u->until_ms != 0)
		files_close(u->fd);
	c->used -= u->ref.size;
	*u = (struct unlinked){ 0 };
}

void previous_release(struct content *c, uint32_t slot, int64_t now_ms)
{
	for (struct unlinked *u = c->unlinked; u < c->unlinked + UNLINKED_MAX;
	     u++)
		if (u->slot == slot || u->until_ms <= now_ms)
			release(c, u);
}

void previous_erasing(struct content *c, const struct blob *b)
{
	bool keeps = b->whole && b->ref.size > BLOCK_BYTES && place_of(c, b);
	struct unlinked *oldest = c->unlinked;

	for (struct unlinked *u = oldest; u < c->unlinked + UNLINKED_MAX; u++) {
		if (digest_equal(u->ref.id, b->ref.id) ||
		    (keeps && u->slot == b->slot))
			release(c, u);
		if (u->until_ms < oldest->until_ms)
			oldest = u;
	}
	if (!keeps)
		return;
	release(c, oldest);
	*oldest = (struct unlinked){ b->ref, b->slot, folder_open(c, b),
				     clock_ms() + UNLINKED_MS };
	c->used += b->ref.size;
}

/* --- bases --- */

/* Finds the old content that b's key shared with another, or else the whole
 * content whose key is most like it. */
static const struct blob *find_sibling(const struct content *c,
				       const struct blob *b)
{
	struct digest shared = versions_at(c, b->slot)->shared;
	const struct blob *best = NULL;
	uint64_t most = 0, likeness;

	for (const struct blob *o = c->blobs; o != NULL; o = o->next) {
		if (o->whole && digest_equal(o->ref.id, shared))
			return o;
		if (o->whole && o->keys > 0 &&
		    (likeness = label_likeness(b, o)) > most) {
			most = likeness;
			best = o;
		}
	}
	return best;
}

struct base previous_choose_base(const struct content *c, const struct blob *b)
{
	const struct versions *v = versions_at(c, b->slot);
	const struct blob *o = v->partial;
	struct base base = { .fd = -1 };

	if (b->download->no_base || b->ref.size <= BLOCK_BYTES)
		return base;
	base.partial = o != NULL && o->download != NULL;
	if (base.partial)
		pieces_summarize(&o->download->pieces, base.summary);
	else if (o == NULL || !o->whole)
		o = v->previous != NULL ? v->previous : find_sibling(c, b);
	if (o != NULL) {
		base.fd = folder_open(c, o);
		base.ref = o->ref;
	}
	return base;
}

int previous_open_unlinked(const struct content *c, const struct file_ref *r)
{
	for (size_t i = 0; i < UNLINKED_MAX; i++)
		if (c->unlinked[i].until_ms != 0 &&
		    digest_equal(c->unlinked[i].ref.id, r->id))
			return fcntl(c->unlinked[i].fd, F_DUPFD_CLOEXEC, 0);
	return -1;
}
