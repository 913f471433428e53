/* Owned keys. The name of such a key contains the hash of a public key, and its
 * records are valid only with that key's seal (docs/protocol.md). Pure. */
#ifndef WIRE_OWNER_H
#define WIRE_OWNER_H

#include "wire/record.h"

struct owner_name {
	char s[sizeof OWNER_PREFIX + OWNER_ID_TEXT];
};

struct owner {
	uint8_t signing_key[SIGN_SECRET_BYTES], public_key[KEY_BYTES];
	struct owner_name name;
};

/* Derives an owner from its secret. The caller wipes it. */
void owner_init(struct owner *o, const uint8_t secret[KEY_BYTES]);
/* Returns whether the key or the name of a file belongs to this owner. */
bool owner_has(const struct owner_name *name, struct plain_text key);
/* Appends the seal of a record, which must not point into the buffer. */
void owner_seal(const struct owner *o, const struct record *r, struct buf *out);
/* Returns whether the record has a valid seal of its key's owner. */
bool MUST_CHECK owner_has_sealed(const struct record *r);

#endif
