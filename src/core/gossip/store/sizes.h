/* Estimates how large the messages of a run are (R10). Pure. */
#ifndef CORE_SIZES_H
#define CORE_SIZES_H

#include <stdint.h>

#define STRETCHES_MAX 8

/* A range of seqs whose messages are assumed to have `size` bytes each. An
 * unused entry is all zero. */
struct size_stretch {
	uint64_t first, last, size;
};

/* Stretches of large messages, in any order. They may overlap. */
struct size_map {
	struct size_stretch v[STRETCHES_MAX];
};

/* An estimate of a run's message size. It rises at once for larger messages,
 * and falls as a moving average. */
struct size_estimate {
	uint32_t each; /* bytes per message; 0 before the first message */
	uint32_t count;
};

/* Adds a range to the map if its messages exceed 1 KiB. It may replace a range
 * that ends before the seq `from`. Merging ranges may overestimate sizes, but
 * never lowers one. */
void size_map_add(struct size_map *map, struct size_stretch add, uint64_t from);
/* Updates the estimate with `count` messages (at least 1) of the mean size
 * `size`. */
void size_estimate_add(struct size_estimate *e, uint64_t size, uint64_t count);

#endif
