#include "core/gossip/store/sizes.h"

#include <stddef.h>
#include <sys/param.h>

#define SMALL UINT64_C(1024) /* a window of such messages is harmless */
#define MEMORY 64            /* messages that an estimate stands for, at most */
#define FACTOR_MAX (UINT64_C(1) << 30)

/* Both factors are capped, so that sums cannot overflow. */
static int64_t bytes_of(struct size_stretch v)
{
	return (int64_t)(MIN(v.last - v.first + 1, FACTOR_MAX) *
			 MIN(v.size, FACTOR_MAX));
}

static struct size_stretch merged(struct size_stretch a, struct size_stretch b)
{
	return (struct size_stretch){ MIN(a.first, b.first),
				      MAX(a.last, b.last),
				      MAX(a.size, b.size) };
}

/* Returns how many bytes a merge would add to the estimate. */
static int64_t excess(struct size_stretch a, struct size_stretch b)
{
	return bytes_of(merged(a, b)) - bytes_of(a) - bytes_of(b);
}

/* Makes room by merging the pair with the least excess. */
static void add_to_full(struct size_map *map, struct size_stretch add)
{
	struct size_stretch *a = map->v, *b = &add;

	for (unsigned i = 0; i < STRETCHES_MAX; i++) {
		for (unsigned j = i + 1; j <= STRETCHES_MAX; j++) {
			struct size_stretch *other =
				j < STRETCHES_MAX ? &map->v[j] : &add;

			if (excess(map->v[i], *other) < excess(*a, *b)) {
				a = &map->v[i];
				b = other;
			}
		}
	}
	*a = merged(*a, *b);
	if (b != &add)
		*b = add;
}

void size_map_add(struct size_map *map, struct size_stretch add, uint64_t from)
{
	struct size_stretch *unused = NULL;

	if (add.size <= SMALL)
		return;
	for (unsigned i = STRETCHES_MAX; i > 0; i--) {
		struct size_stretch *v = &map->v[i - 1];

		if (v->size == 0 || v->last < from) {
			unused = v;
		} else if (excess(*v, add) <=
			   MIN(bytes_of(*v), bytes_of(add))) {
			*v = merged(*v, add);
			return;
		}
	}
	if (unused != NULL)
		*unused = add;
	else
		add_to_full(map, add);
}

void size_estimate_add(struct size_estimate *e, uint64_t size, uint64_t count)
{
	uint64_t before = size / 2 > e->each ? 0 : e->count;
	uint64_t mean = (before * e->each + count * size) / (before + count);

	e->each = (uint32_t)MAX(size, mean);
	e->count = (uint32_t)MIN(before + count, MEMORY);
}
