#include "core/gossip/store/sizes.h"

#include <sys/param.h>

#define SMALL UINT64_C(1024) /* a window of such messages is harmless */
#define MEMORY 64            /* messages that an estimate stands for, at most */

void size_map_add(struct size_map *map, struct size_stretch add, uint64_t from)
{
	struct size_stretch *v;
	unsigned i = 0;

	if (add.size <= SMALL)
		return;
	while (i + 1 < SIZE_CLASSES && add.size > SMALL << (2 * i + 2))
		i++;
	v = &map->v[i];
	if (v->size == 0 || v->last < from)
		*v = add;
	v->first = MIN(v->first, add.first);
	v->last = MAX(v->last, add.last);
	v->size = MAX(v->size, add.size);
}

void size_estimate_add(struct size_estimate *e, uint64_t size, uint64_t count)
{
	uint64_t before = size / 2 > e->each ? 0 : e->count;
	uint64_t mean = (before * e->each + count * size) / (before + count);

	e->each = (uint32_t)MAX(size, mean);
	e->count = (uint32_t)MIN(before + count, MEMORY);
}
