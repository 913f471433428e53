#include "wire/proof.h"

#include "test.h"

/* The example of docs/protocol.md: the seed is 0, 1, 2 .. 31. */
#define KEY "A6EHv/POEL4dcN0Y50vAmWfk1jCbpQ1fHdyGZBJVMbg="
#define SIGNATURE                                      \
	"IWAx6eqbNs4Cr6H1Mpvoy/RuG4orUVALmUHAVVkr+Nj9" \
	"Qi98ncez5WiJNCwtX8EVEXLB2z339eWFtWkjeNu2Aw=="
#define PROOF                                          \
	"iH68j+dwjrCE8XP/QqXW+Y/Wqpx94pUheCb3PKY+sziN" \
	"Urs1enV55fVPzgoCBxJGswptDgYSfmxO36Z66myQCg=="

static struct signer signer(uint8_t first)
{
	uint8_t seed[KEY_BYTES];
	struct signer s;

	for (unsigned i = 0; i < sizeof seed; i++)
		seed[i] = (uint8_t)(first + i);
	signer_init(&s, seed);
	return s;
}

static struct identity run(uint64_t incarnation)
{
	struct identity id = { .incarnation = incarnation };

	assert_true(addr_parse("127.0.0.1:6001", 14, &id.addr));
	return id;
}

static struct msg_message words(const char *text)
{
	return (struct msg_message){ .origin = run(1764000000123),
				     .seq = 3,
				     .time_ms = 1764000004000,
				     .data = (const uint8_t *)text,
				     .data_bytes = strlen(text) };
}

TEST(signs_like_everybody_else)
{
	static const struct signer none;
	struct signer s = signer(0);
	char text[SIGNATURE_TEXT + 1];
	struct msg_message m = words("signed");

	assert_string_equal(s.key, KEY);
	assert_false(proof_holds(&m));
	proof_sign(&s, &m, text);
	assert_string_equal(text, SIGNATURE);
	assert_true(proof_holds(&m));
	signer_wipe(&s);
	assert_memory_equal(&s, &none, sizeof s);
}

TEST(no_word_of_a_message_can_change)
{
	struct signer s = signer(0), other = signer(9);
	char text[SIGNATURE_TEXT + 1], key[SIGN_KEY_TEXT + 1];
	struct msg_message m = words("signed"), changed[8];

	proof_sign(&s, &m, text);
	for (size_t i = 0; i < COUNT_OF(changed); i++)
		changed[i] = m;
	changed[0].seq++;
	changed[1].time_ms++;
	changed[2].origin.incarnation++;
	changed[3].origin.addr.port++;
	changed[4].data_bytes--;
	changed[5].key = other.key;
	changed[6].key = NULL;
	memset(key, 'A', sizeof key); /* a byte more than a key has */
	changed[7].key = key;
	for (size_t i = 0; i < COUNT_OF(changed); i++)
		assert_false(proof_holds(&changed[i]));
	memset(key, '=', sizeof key); /* no base64 */
	assert_false(proof_holds(&changed[7]));
	for (size_t i = 0; i < SIGNATURE_TEXT; i++) {
		char right = text[i];

		text[i] = right == 'A' ? 'B' : 'A';
		assert_false(proof_holds(&m));
		text[i] = right;
	}
	assert_true(proof_holds(&m));
	memset(text, '=', SIGNATURE_TEXT);
	assert_false(proof_holds(&m));
}

TEST(a_proof_is_for_one_connection_and_one_side)
{
	struct signer s = signer(0);
	uint8_t hash[HASH_FULL_BYTES], another[HASH_FULL_BYTES] = { 0 };
	struct proof_link link = { hash, true };
	struct msg_identity m = { .id = run(1764000000123) };
	char text[SIGNATURE_TEXT + 1];

	for (unsigned i = 0; i < sizeof hash; i++)
		hash[i] = (uint8_t)i;
	proof_introduce(&s, &link, &m, text);
	assert_string_equal(text, PROOF);
	assert_true(proof_is_his(&link, &m));
	assert_false(proof_is_his(&(struct proof_link){ another, true }, &m));
	assert_false(proof_is_his(&(struct proof_link){ hash, false }, &m));
	m.id = run(2);
	assert_false(proof_is_his(&link, &m));
}
