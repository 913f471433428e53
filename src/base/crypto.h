/* All that we take from libsodium, and the only file that includes it.
 * Call crypto_init once before any thread exists; the rest is thread-safe. */
#ifndef BASE_CRYPTO_H
#define BASE_CRYPTO_H

#include "base/err.h"

#define HASH_BYTES 16 /* 128 bits: 2^64 messages before a chance collision */
#define HASH_HEX (2 * HASH_BYTES)

struct hash {
	uint8_t b[HASH_BYTES];
};

enum err MUST_CHECK crypto_init(void);
/* BLAKE2b with a 128-bit result. */
struct hash hash_of(const void *bytes, size_t n);
void crypto_random(void *out, size_t n);
/* SipHash of the bytes: for tables whose keys strangers choose. Without the
 * secret nobody can find keys that meet in one place. */
uint64_t hash_keyed(uint64_t secret, const void *bytes, size_t n);
/* Detects damage, but not tampering. */
uint32_t crypto_checksum(const void *bytes, size_t n);
/* For leases: takes the same time whatever differs. */
bool crypto_equal(const struct hash *a, const struct hash *b);

void hash_format(const struct hash *h, char out[HASH_HEX + 1]);
/* The same as an argument: hash_text(h).s lives until the statement ends. */
struct hash_text {
	char s[HASH_HEX + 1];
};
struct hash_text hash_text(struct hash h);
/* Exactly 32 lower-case hex digits. */
bool hash_parse(const char *text, size_t len, struct hash *out);

/* BLAKE2b-256, for the content of files. */
struct digest {
	uint8_t b[32];
};
#define DIGEST_HEX (2 * sizeof(struct digest))

struct digest digest_of(const void *bytes, size_t n);
bool digest_equal(struct digest a, struct digest b);
void digest_format(const struct digest *d, char out[DIGEST_HEX + 1]);
/* Reads DIGEST_HEX lower-case digits. */
bool digest_parse(const char *text, struct digest *out);

/* SHA-256, for hashes that people compare with sha256sum. */
struct sha256;

struct sha256 *sha256_new(void); /* NULL when out of memory */
void sha256_add(struct sha256 *s, const void *bytes, size_t n);
/* Writes the hash in lower-case digits, and frees the state. */
void sha256_finish(struct sha256 *s, char out[DIGEST_HEX + 1]);

/* Forgets a secret; the compiler cannot leave it out. */
void crypto_wipe(void *secret, size_t n);

/* --- what a channel is made of (wire/noise) ---------------------------- */

#define KEY_BYTES 32
#define TAG_BYTES 16       /* what sealing adds */
#define HASH_FULL_BYTES 64 /* BLAKE2b's longest */

/* BLAKE2b-512 of a then b. */
void hash_full(const void *a, size_t a_n, const void *b, size_t b_n,
	       uint8_t out[HASH_FULL_BYTES]);
/* Keyed BLAKE2b; out_n from 16 to 64. */
void hash_with_key(const uint8_t key[KEY_BYTES], const void *bytes, size_t n,
		   uint8_t *out, size_t out_n);

/* Any 32 random bytes are an X25519 secret. */
void dh_public(const uint8_t secret[KEY_BYTES], uint8_t out[KEY_BYTES]);
/* False: the other side's is one of the few points that give away all. */
bool MUST_CHECK dh_shared(const uint8_t secret[KEY_BYTES],
			  const uint8_t their_public[KEY_BYTES],
			  uint8_t out[KEY_BYTES]);

enum cipher {
	CIPHER_CHACHA, /* ChaCha20-Poly1305, RFC 8439 */
	CIPHER_AES     /* AES-256-GCM; only if cipher_fastest returns it */
};

/* Returns CIPHER_AES if this processor has the instructions for it. */
enum cipher cipher_fastest(void);
/* Encrypts n bytes in place, and appends TAG_BYTES. The nonce is made of the
 * counter as Noise specifies; a counter must be used only once with a key. */
void aead_seal(enum cipher cipher, const uint8_t key[KEY_BYTES],
	       uint64_t counter, const void *ad, size_t ad_n, uint8_t *bytes,
	       size_t n);
/* Of n bytes, the tag included, it makes n - TAG_BYTES; false, and they are
 * worth nothing, if a bit of them or of ad is not what was sealed. */
bool MUST_CHECK aead_open(enum cipher cipher, const uint8_t key[KEY_BYTES],
			  uint64_t counter, const void *ad, size_t ad_n,
			  uint8_t *bytes, size_t n);

/* One record for another implementation of AES-256-GCM, which works in place.
 */
struct aes_record {
	bool seals;
	const uint8_t *key, *nonce, *ad;
	size_t ad_n;
	uint8_t *bytes; /* n, and then the tag */
	size_t n;
};

enum aes_result { AES_DECLINED, AES_DONE, AES_FAILED };

/* Offers each AES record to `run` first. Call it before any thread exists. */
void crypto_use_aes(enum aes_result (*run)(const struct aes_record *r));

/* --- who somebody is (wire/proof) --------------------------------------- */

#define SIGN_SECRET_BYTES 64
#define SIGNATURE_BYTES 64

/* Ed25519: any 32 random bytes make a pair of keys. */
void sign_keys(const uint8_t seed[KEY_BYTES], uint8_t secret[SIGN_SECRET_BYTES],
	       uint8_t public_key[KEY_BYTES]);
void sign_bytes(const uint8_t secret[SIGN_SECRET_BYTES], const void *bytes,
		size_t n, uint8_t out[SIGNATURE_BYTES]);
/* About 50 us. */
bool MUST_CHECK sign_is_by(const uint8_t public_key[KEY_BYTES],
			   const void *bytes, size_t n,
			   const uint8_t signature[SIGNATURE_BYTES]);

#define BOX_BYTES (KEY_BYTES + 48)

/* Encrypts a key for the owner of an Ed25519 key, as a sealed box. It fails if
 * the public key is no valid point. */
bool MUST_CHECK box_seal(const uint8_t public_key[KEY_BYTES],
			 const uint8_t key[KEY_BYTES], uint8_t box[BOX_BYTES]);
bool MUST_CHECK box_open(const uint8_t secret[SIGN_SECRET_BYTES],
			 const uint8_t box[BOX_BYTES], uint8_t key[KEY_BYTES]);

/* Base64 with padding (RFC 4648 section 4). */
size_t base64_size(size_t n); /* characters, without a NUL */
void base64_encode(const void *bytes, size_t n, char *out /* size + NUL */);
/* ERR_SYNTAX, or ERR_TOO_LONG when cap does not hold it. */
enum err MUST_CHECK base64_decode(const char *text, size_t len, void *out,
				  size_t cap, size_t *out_len);
/* Decodes a text that must hold exactly `size` bytes. */
bool base64_decode_exact(const char *text, size_t len, void *out, size_t size);

#endif
