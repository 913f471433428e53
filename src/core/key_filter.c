#include "core/key_filter.h"

#include <string.h>

#define BLANKS " \t"
#define MIXER UINT64_C(0x9e3779b97f4a7c15)

/* Returns up to four bits for the hash of a segment. */
static uint64_t segment_bits(uint64_t hash)
{
	uint64_t bits = 0;

	hash = (hash ^ hash >> 32) * MIXER;
	for (int i = 0; i < 4; i++, hash <<= 6)
		bits |= UINT64_C(1) << (hash >> 58);
	return bits;
}

/* Also takes a pattern. All keys of machines have the sketch of their mark. */
uint64_t key_sketch(struct plain_text key)
{
	size_t n = is_machine_key(key) ? 1 : key.n;
	uint64_t sketch = 0, hash = 0;
	bool literal = true;

	for (size_t i = 0; i <= n; i++) {
		uint8_t c = i < n ? (uint8_t)key.at[i] : '.';

		hash = (hash + c) * MIXER;
		literal &= c != '*' && c != '>';
		if (c != '.' && c != '/' && c != ':')
			continue;
		sketch |= literal ? segment_bits(hash) : 0;
		hash = 0;
		literal = true;
	}
	return sketch;
}

struct key_filter key_filter_of(const char *text)
{
	struct key_filter f = { text, .count = *text == '\0' };

	while (*(text += strspn(text, BLANKS)) != '\0') {
		struct plain_text pattern = { text, strcspn(text, BLANKS) };

		if (f.count < FILTER_SKETCHES)
			f.sketches[f.count++] = key_sketch(pattern);
		else
			f.sketches[f.count - 1] &= key_sketch(pattern);
		text += pattern.n;
	}
	return f;
}

bool key_filter_passes(const struct key_filter *f, struct plain_text key)
{
	if (*f->text == MACHINE_MARK || is_machine_key(key))
		return *f->text == MACHINE_MARK && is_machine_key(key);
	return topic_passes(f->text, key.at, key.n) &&
	       (f->also == NULL || topic_passes(f->also, key.at, key.n));
}
