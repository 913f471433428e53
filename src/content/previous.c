/* Keeps replaced content, from which machines that were off get differences. A
 * key's previous content is *needed* until its successor is whole. After that,
 * and for older versions, it is *spare*: it goes after a week, or for room. */
#include "content/content_impl.h"

#include "io/os/clock.h"
#include "member/hub_values.h"

#include <stdlib.h>

#define SPARE_MS (7 * INT64_C(86400000))

/* Returns where the blob is noted as replaced content, or NULL. */
static struct blob **place_of(const struct content *c, const struct blob *b)
{
	struct versions *v = versions_at(c, b->slot);

	for (size_t i = 0; v != NULL && i < VERSIONS_MAX; i++)
		if (v->old[i] == b)
			return &v->old[i];
	return v != NULL && v->partial == b ? &v->partial : NULL;
}

/* Gives up the versions from this one on. Leaving a gap would let an older one
 * pass for the previous. */
static void cut(struct versions *v, size_t first)
{
	for (size_t i = first; i < VERSIONS_MAX && v->old[i] != NULL; i++) {
		v->old[i]->given_up = true;
		v->old[i] = NULL;
	}
}

/* Inserts a version in the order of the labels. */
static void insert(struct versions *v, struct blob *b)
{
	if (b->replaced_ms == 0)
		label_set_replaced(b, clock_wall_ms());
	for (size_t i = 0; i < VERSIONS_MAX && b != NULL; i++) {
		struct blob *other = v->old[i];

		if (other == NULL || label_version(b) >= label_version(other)) {
			v->old[i] = b;
			b = other;
		}
	}
	if (b != NULL)
		b->given_up = true;
}

void previous_note(struct versions *v, struct blob *old)
{
	if (old->whole && old->keys > 0) {
		cut(v, 0);
		v->shared = old->ref.id;
		old->shared = true;
	} else if (old->whole) {
		v->shared = (struct digest){ 0 };
		v->partial = NULL;
		insert(v, old);
	} else if (old->keys == 0 && old->download != NULL &&
		   old->download->listed && old->download->pieces.held > 0) {
		v->partial = old;
	}
}

void previous_forget(struct content *c, const struct blob *b)
{
	struct versions *v = versions_at(c, b->slot);
	struct blob **place = place_of(c, b);

	if (place != NULL && place == &v->partial)
		*place = NULL;
	else if (place != NULL)
		cut(v, (size_t)(place - v->old));
}

void previous_reuse(struct content *c, struct blob *b)
{
	struct versions *v = versions_at(c, b->slot);

	if (b->whole && v != NULL && v->old[0] == b) {
		v->shared = b->ref.id;
		b->shared = true;
	}
	previous_forget(c, b);
	b->given_up = false;
}

bool previous_is_kept(const struct content *c, const struct blob *b)
{
	return place_of(c, b) != NULL;
}

bool previous_is_needed(const struct content *c, const struct blob *b)
{
	const struct versions *v = versions_at(c, b->slot);

	return v != NULL && (!v->current->whole || v->current->suspect) &&
	       (v->partial == b || (v->old[0] == b && !label_is_release(b)));
}

/* Passes spare content to another key that had it and still needs it. */
static void hand_over(struct content *c, struct blob *b)
{
	b->shared = false;
	for (uint32_t slot = 0; slot < slot_count(c); slot++) {
		struct versions *v = versions_at(c, slot);
		struct record r;

		if (v == NULL || !digest_equal(v->shared, b->ref.id) ||
		    v->current->whole)
			continue;
		previous_reuse(c, b);
		b->slot = slot;
		r = value_record(table_at(hub_lock_values(c->me->hub), slot));
		r.version--; /* a restart finds it replaced */
		label_set(b, &r);
		hub_unlock_values(c->me->hub);
		previous_note(v, b);
		label_save(c, b);
		return;
	}
}

/* Tells whether records are arriving that the catalog has yet to follow. */
static bool is_behind(const struct content *c)
{
	bool behind = hub_value_outlook(c->me->hub, DISK_NONE).catching_up;

	behind |= hub_lock_values(c->me->hub)->file_serial > c->position;
	hub_unlock_values(c->me->hub);
	return behind;
}

/* Makes a deleted release a version of the target's next one. Each release has
 * a key of its own, which the next push deletes. Returns false without one. */
static bool adopt(struct content *c, struct blob *b)
{
	const struct blob *next = NULL;

	for (const struct blob *o = c->blobs; o != NULL; o = o->next)
		if (o->keys > 0 && label_is_later_release(o, b) &&
		    (next == NULL || label_is_later_release(next, o)))
			next = o;
	if (next != NULL) {
		b->slot = next->slot;
		insert(versions_at(c, b->slot), b);
	}
	return next != NULL;
}

bool previous_review(struct content *c, struct blob *b)
{
	/* A catch-up brings the deletion before the next release. */
	if (b->whole && b->drop_serial != 0 && !b->given_up &&
	    label_is_release(b) && !previous_is_kept(c, b) && !adopt(c, b))
		return is_behind(c);
	if (b->shared && b->whole && previous_is_kept(c, b) &&
	    !previous_is_needed(c, b))
		hand_over(c, b);
	if (!previous_is_needed(c, b) &&
	    (!b->whole || llabs(clock_wall_ms() - b->replaced_ms) > SPARE_MS))
		previous_forget(c, b);
	return previous_is_kept(c, b);
}

bool previous_trim(struct content *c, uint64_t bytes)
{
	uint64_t freed = 0;

	for (struct blob *b = c->blobs; b != NULL && freed < bytes;
	     b = b->next) {
		struct versions *v = versions_at(c, b->slot);
		size_t last = VERSIONS_MAX - 1;

		if (!b->whole || v == NULL || v->old[0] == NULL)
			continue;
		while (v->old[last] == NULL)
			last--;
		if (!previous_is_needed(c, v->old[last])) {
			freed += v->old[last]->charged + 1;
			cut(v, last);
		}
	}
	return freed > 0;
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
		if (o->whole && (o->keys > 0 || previous_is_kept(c, o)) &&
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
		o = v->old[0] != NULL ? v->old[0] : find_sibling(c, b);
	if (o != NULL) {
		base.fd = folder_open(c, o);
		base.ref = o->ref;
	}
	return base;
}
