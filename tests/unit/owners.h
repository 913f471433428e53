/* Owned records, for tests. */
#ifndef OWNERS_H
#define OWNERS_H

#include "records.h"

#include "wire/owner.h"

/* The owner of the test vector in docs/protocol.md, and the prefix of its keys.
 */
#define OWNER_NAME "seedpeer.owner.spk1-v6ps2j3sga1cxg2ckpd4"
#define OWNED OWNER_NAME "."

/* Returns the owner whose secret counts up from `first`. */
static inline struct owner owner_from(uint8_t first)
{
	uint8_t secret[KEY_BYTES];
	struct owner o;

	for (size_t i = 0; i < sizeof secret; i++)
		secret[i] = (uint8_t)(first + i);
	owner_init(&o, secret);
	return o;
}

/* Like add_record, with that owner's seal. */
static inline void add_sealed_by(const struct owner *o, struct buf *b,
				 const char *key, uint64_t version, size_t size)
{
	struct buf bare = { 0 };
	struct record r;

	add_record(&bare, key, version, size);
	r = first_record(bytes_of(&bare));
	buf_add(b, bare.data, bare.len);
	owner_sign_record(o, &r, b);
	buf_free(&bare);
}

static inline void add_sealed(struct buf *b, const char *key, uint64_t version,
			      size_t size)
{
	struct owner o = owner_from(0);

	add_sealed_by(&o, b, key, version, size);
}

static inline enum err merge_sealed(struct value_table *t, const char *key,
				    uint64_t version, size_t size,
				    uint64_t limit)
{
	struct buf b = { 0 };
	struct record r;
	struct value *v;
	enum err e;

	add_sealed(&b, key, version, size);
	r = first_record(bytes_of(&b));
	e = table_merge(t, &r, limit, &v);
	buf_free(&b);
	return e;
}

#endif
