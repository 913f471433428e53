#include "engine/member/history.h"

#include <string.h>

void history_init(struct history *h)
{
	memset(h, 0, sizeof *h);
	mutex_init(&h->mu);
}

void history_free(struct history *h)
{
	for (unsigned i = 0; i < HISTORY_MAX; i++)
		batch_release(h->ring[i].v.batch);
	mutex_destroy(&h->mu);
}

static void drop_oldest_locked(struct history *h) NEEDS(h->mu)
{
	struct history_entry *e = &h->ring[h->first];

	h->messages -= slice_count(&e->v);
	batch_release(e->v.batch);
	e->v.batch = NULL;
	h->first = (h->first + 1) % HISTORY_MAX;
	h->count--;
}

void history_add(struct history *h, const struct slice *v, bool sent,
		 int64_t wall_ms)
{
	struct history_entry e = { *v, sent, wall_ms };

	e.v.batch = slice_keep(v);
	if (e.v.batch == NULL)
		return;
	mutex_lock(&h->mu);
	h->messages += slice_count(v);
	while (h->count > 0 &&
	       h->messages - slice_count(&h->ring[h->first].v) >= HISTORY_MAX)
		drop_oldest_locked(h);
	h->ring[(h->first + h->count++) % HISTORY_MAX] = e;
	mutex_unlock(&h->mu);
}

unsigned history_copy(struct history *h, struct history_entry out[HISTORY_MAX])
{
	unsigned n = HISTORY_MAX;

	mutex_lock(&h->mu);
	for (unsigned i = h->count; i > 0 && n > 0; i--) {
		const struct history_entry *e =
			&h->ring[(h->first + i - 1) % HISTORY_MAX];

		for (uint64_t seq = e->v.last; seq >= e->v.first && n > 0;
		     seq--) {
			out[--n] = *e;
			out[n].v = (struct slice){ batch_hold(e->v.batch), seq,
						   seq };
		}
	}
	mutex_unlock(&h->mu);
	memmove(out, out + n, (HISTORY_MAX - n) * sizeof *out);
	return HISTORY_MAX - n;
}
