/* Estimates how large the messages of a run are (R10). Pure. */
#ifndef CORE_SIZES_H
#define CORE_SIZES_H

#include <stdint.h>

#define STRETCHES_MAX 8

/* Messages that count as `size` bytes each. All 0: none. */
struct size_stretch {
	uint64_t first, last, size;
};

/* Stretches of large messages, in any order. They may overlap. */
struct size_map {
	struct size_stretch v[STRETCHES_MAX];
};

/* Rises at once, and falls as the mean of the messages since then. */
struct size_estimate {
	uint32_t each; /* 0: no message has arrived */
	uint32_t count;
};

/* Adds the stretch if its size exceeds 1 KiB. It may replace one that ends
 * before the seq `from`. Merging may overestimate sizes, but never lowers one.
 */
void size_map_add(struct size_map *map, struct size_stretch add, uint64_t from);
/* So many messages of that mean size have arrived; at least one. */
void size_estimate_add(struct size_estimate *e, uint64_t size, uint64_t count);

#endif
