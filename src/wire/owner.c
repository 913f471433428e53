#include "wire/owner.h"

/* Domain separation: these prefixes keep each hash distinct from other hashes
 * of the same bytes. */
#define SEED_LINE "seedpeer owner seed 1\n"
#define NAME_LINE "seedpeer owner 1\n"
#define RECORD_LINE "seedpeer record 1\n"

static struct owner_name derive_owner_name(const uint8_t public_key[KEY_BYTES])
{
	struct owner_name name = { OWNER_PREFIX };
	uint8_t hash[HASH_FULL_BYTES];

	hash_full(NAME_LINE, strlen(NAME_LINE), public_key, KEY_BYTES, hash);
	for (size_t i = 0; i < OWNER_ID_TEXT; i++)
		name.s[strlen(OWNER_PREFIX) + i] = OWNER_DIGITS[hash[i] & 31];
	return name;
}

void owner_init(struct owner *o, const uint8_t secret[KEY_BYTES])
{
	uint8_t seed[KEY_BYTES];

	hash_with_key(secret, SEED_LINE, strlen(SEED_LINE), seed, sizeof seed);
	sign_keys(seed, o->signing_key, o->public_key);
	crypto_wipe(seed, sizeof seed);
	o->name = derive_owner_name(o->public_key);
}

bool owner_owns_key(const struct owner_name *name, struct plain_text key)
{
	struct plain_text owner = key_owner(key);

	return owner.n == sizeof name->s - 1 &&
	       memcmp(owner.at, name->s, owner.n) == 0;
}

static void hash_record(const struct record *r, uint8_t out[HASH_FULL_BYTES])
{
	hash_full(RECORD_LINE, strlen(RECORD_LINE), r->encoded.at, r->encoded.n,
		  out);
}

void owner_sign_record(const struct owner *o, const struct record *r,
		       struct buf *out)
{
	uint8_t hash[HASH_FULL_BYTES], signature[SIGNATURE_BYTES];

	hash_record(r, hash);
	sign_bytes(o->signing_key, hash, sizeof hash, signature);
	buf_add(out, SEAL_HEAD, SEAL_HEAD_BYTES);
	buf_add(out, o->public_key, KEY_BYTES);
	buf_add(out, signature, sizeof signature);
}

bool owner_verify_record(const struct record *r)
{
	uint8_t hash[HASH_FULL_BYTES];
	const uint8_t *public_key;
	struct owner_name name;

	if (!r->sealed)
		return false;
	public_key = r->encoded.at + r->encoded.n + SEAL_HEAD_BYTES;
	name = derive_owner_name(public_key);
	hash_record(r, hash);
	return owner_owns_key(&name, r->key) &&
	       sign_is_by(public_key, hash, sizeof hash,
			  public_key + KEY_BYTES);
}
