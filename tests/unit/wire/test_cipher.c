#include "io/transport/fast_aes.h"
#include "wire/noise.h"

#include "test.h"

#include <dlfcn.h>

#define RECORD_BYTES 16384

static const uint8_t zeros[KEY_BYTES];

static void need_aes(void)
{
	assert_int_equal(crypto_init(), ERR_OK);
	if (cipher_fastest() != CIPHER_AES)
		skip();
}

static void assert_hex(const uint8_t *bytes, size_t n, const char *expected)
{
	char hex[129] = "";

	for (size_t i = 0; i < n; i++)
		snprintf(hex + 2 * i, 3, "%02x", bytes[i]);
	assert_string_equal(hex, expected);
}

static void assert_sealed(uint64_t counter, const char *ad, const void *plain,
			  size_t n, const char *expected)
{
	uint8_t m[64];

	memcpy(m, plain, n);
	aead_seal(CIPHER_AES, zeros, counter, ad, strlen(ad), m, n);
	assert_hex(m, n + TAG_BYTES, expected);
	assert_true(aead_open(CIPHER_AES, zeros, counter, ad, strlen(ad), m,
			      n + TAG_BYTES));
	assert_memory_equal(m, plain, n);
}

/* Cases 13 and 14 of McGrew and Viega, "The Galois/Counter Mode of Operation".
 */
TEST(aes_gives_the_published_results)
{
	need_aes();
	assert_sealed(0, "", zeros, 0, "530f8afbc74536b9a963b4f1c4cb738b");
	assert_sealed(0, "", zeros, 16,
		      "cea7403d4d606b6e074ec5d3baf39d18"
		      "d0d1c8a799996bf0265b98b5d48ab919");
}

/* Computed with Python's cryptography. */
TEST(the_counter_of_aes_is_big_endian)
{
	need_aes();
	assert_sealed(258, "head", "record", 6,
		      "cdf0141cb268710d9c8c29cdec33450511fd3a9188b3");
}

/* Runs a handshake, in which the path inverts the cipher bit of message number
 * `changed`. Returns whether both sides have accepted it. */
static bool shake(enum cipher offered, enum cipher accepted, int changed,
		  struct noise_half *sent, struct noise_half *received)
{
	uint8_t one[KEY_BYTES] = { 1 }, two[KEY_BYTES] = { 2 };
	uint8_t m[NOISE_MESSAGE_BYTES];
	struct noise dialer, responder;
	struct noise_half unused;
	const uint8_t *payload;

	noise_begin(&dialer, zeros, "", 0, one);
	noise_begin(&responder, zeros, "", 0, two);
	dialer.cipher = offered;
	responder.cipher = accepted;
	noise_write_first(&dialer, NULL, 0, m);
	m[KEY_BYTES - 1] ^= changed == 1 ? 0x80 : 0;
	if (!noise_read_first(&responder, m, sizeof m, &payload) ||
	    !noise_write_second(&responder, NULL, 0, m))
		return false;
	m[KEY_BYTES - 1] ^= changed == 2 ? 0x80 : 0;
	if (!noise_read_second(&dialer, m, sizeof m, &payload))
		return false;
	noise_split(&dialer, sent, &unused);
	noise_split(&responder, received, &unused);
	return true;
}

TEST(aes_needs_both_sides_and_the_path_cannot_change_that)
{
	for (unsigned i = 0; i < 4; i++) {
		enum cipher offered = i & 1 ? CIPHER_AES : CIPHER_CHACHA;
		enum cipher accepted = i & 2 ? CIPHER_AES : CIPHER_CHACHA;
		struct noise_half out, in;

		assert_true(shake(offered, accepted, 0, &out, &in));
		assert_int_equal(out.cipher,
				 i == 3 ? CIPHER_AES : CIPHER_CHACHA);
		assert_int_equal(in.cipher, out.cipher);
		assert_memory_equal(in.key, out.key, KEY_BYTES);
		assert_false(shake(offered, accepted, 1, &out, &in));
		assert_false(shake(offered, accepted, 2, &out, &in));
	}
}

TEST(an_aes_key_is_replaced_within_its_limit)
{
	struct noise_half out = { .counter = NOISE_REKEY_RECORDS - 1,
				  .cipher = CIPHER_AES },
			  in = out;
	uint8_t m[TAG_BYTES];

	need_aes();
	assert_compare(NOISE_REKEY_RECORDS, <=, 1 << 24);
	for (int i = 0; i < 2; i++) {
		noise_seal(&out, NULL, 0, m, 0);
		assert_true(noise_open(&in, NULL, 0, m, sizeof m));
		assert_memory_not_equal(out.key, zeros, KEY_BYTES);
	}
}

/* Seals the last record of a key of zeros, and the first of the next key. The
 * expected bytes follow from docs/protocol.md and from REKEY in section 4.2 of
 * the Noise specification. They were computed with Python's cryptography, where
 * C and order are AESGCM and "big", or ChaCha20Poly1305 and "little":
 *
 *     def seal(key, n, plain, ad):
 *         return C(key).encrypt(bytes(4) + n.to_bytes(8, order), plain, ad)
 *     old, head = bytes(32), (22).to_bytes(4, "big")
 *     new = seal(old, 2**64 - 1, bytes(32), b"")[:32]
 *     last = seal(old, 2**20 - 1, b"record", head)
 *     first = seal(new, 2**20, b"record", head)
 */
static void assert_rekeys(enum cipher cipher, const char *last,
			  const char *first)
{
	struct noise_half out = { .counter = (1 << 20) - 1, .cipher = cipher },
			  in = out;
	const char *expected[] = { last, first };

	EACH_ROW (i, expected) {
		uint8_t m[6 + TAG_BYTES] = "record";
		uint8_t head[] = { 0, 0, 0, sizeof m };

		noise_seal(&out, head, sizeof head, m, 6);
		assert_hex(m, sizeof m, expected[i]);
		assert_true(noise_open(&in, head, sizeof head, m, sizeof m));
	}
}

TEST(aes_rekeys_with_the_highest_nonce)
{
	need_aes();
	assert_rekeys(CIPHER_AES,
		      "bee710a2105a2625e4ba9b87505b8a9f8622f4a9fc19",
		      "512fee94102ea849278c5fa9058f09528c249f5fce78");
}

TEST(chacha_rekeys_with_the_highest_nonce)
{
	assert_rekeys(CIPHER_CHACHA,
		      "dedd4cf120c6ab94789b6852baf0cc0412270e059a51",
		      "809175deedbae75cd5c8540b6609c6599c84235838bd");
}

static size_t by_libcrypto;

static enum aes_result count(const struct aes_record *r)
{
	enum aes_result result = fast_aes_run(r);

	by_libcrypto += result != AES_DECLINED;
	return result;
}

TEST(libcrypto_takes_over_late_and_gives_the_same_bytes)
{
	static uint8_t ours[RECORD_BYTES + TAG_BYTES], theirs[sizeof ours];

	need_aes();
	if (dlopen("libcrypto.so.3", RTLD_NOW) == NULL)
		skip();
	crypto_use_aes(count);
	for (size_t n = 0; n < FAST_AES_AFTER_BYTES; n += RECORD_BYTES)
		aead_seal(CIPHER_AES, zeros, n, NULL, 0, ours, RECORD_BYTES);
	assert_int_equal(by_libcrypto, 0);
	for (size_t n = FAST_AES_MIN_BYTES; n <= RECORD_BYTES; n += 1021) {
		memcpy(theirs, ours, sizeof ours);
		crypto_use_aes(NULL);
		aead_seal(CIPHER_AES, zeros, n, "head", 4, ours, n);
		crypto_use_aes(count);
		by_libcrypto = 0;
		aead_seal(CIPHER_AES, zeros, n, "head", 4, theirs, n);
		assert_memory_equal(theirs, ours, n + TAG_BYTES);
		assert_true(aead_open(CIPHER_AES, zeros, n, "head", 4, ours,
				      n + TAG_BYTES));
		theirs[n % 7 * n / 6] ^= 1;
		assert_false(aead_open(CIPHER_AES, zeros, n, "head", 4, theirs,
				       n + TAG_BYTES));
		assert_memory_equal(theirs, zeros, sizeof zeros);
		assert_int_equal(by_libcrypto, 3);
	}
	crypto_use_aes(NULL);
}
