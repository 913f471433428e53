/* Estimates how large the messages of a run are (R10). Pure. */
#ifndef CORE_SIZES_H
#define CORE_SIZES_H

#include <stdint.h>

#define SIZE_CLASSES 5 /* above 1, 4, 16, 64 and 256 KiB */

/* Messages that count as `size` bytes each. All 0: none. */
struct size_stretch {
	uint64_t first, last, size;
};

/* For each class, one stretch that covers all its messages. */
struct size_map {
	struct size_stretch v[SIZE_CLASSES];
};

/* Rises at once, and falls as the mean of the messages since then. */
struct size_estimate {
	uint32_t each; /* 0: no message has arrived */
	uint32_t count;
};

/* Adds the stretch to its class, if it has one. What the class covered is
 * dropped if it ends before the seq `from`. */
void size_map_add(struct size_map *map, struct size_stretch add, uint64_t from);
/* So many messages of that mean size have arrived; at least one. */
void size_estimate_add(struct size_estimate *e, uint64_t size, uint64_t count);

#endif
