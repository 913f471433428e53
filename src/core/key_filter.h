/* Selects keys of values by a filter (base/topic.h), mostly without reading
 * them.
 *
 * The sketch of a key is a Bloom filter of its segments, which end at a dot, a
 * slash or a colon. A key that matches a pattern has each segment of the
 * pattern that contains no wildcard, and so all bits of the pattern's sketch.
 * Pure. */
#ifndef CORE_KEY_FILTER_H
#define CORE_KEY_FILTER_H

#include "wire/record.h"

#define FILTER_SKETCHES 16 /* further patterns share the last */

struct key_filter {
	const char *text; /* borrowed */
	size_t count;
	uint64_t sketches[FILTER_SKETCHES];
	const char *also; /* NULL, or a filter that keys must pass too */
};

uint64_t key_sketch(struct plain_text key);
/* Prepares a valid filter. Keys of machines pass only the text that consists of
 * MACHINE_MARK, which no user can give. */
struct key_filter key_filter_of(const char *text);
bool key_filter_passes(const struct key_filter *f, struct plain_text key);

/* Returns false if no key with that sketch passes. */
static inline bool key_filter_may_pass(const struct key_filter *f,
				       uint64_t sketch)
{
	for (size_t i = 0; i < f->count; i++)
		if ((f->sketches[i] & ~sketch) == 0)
			return true;
	return false;
}

#endif
