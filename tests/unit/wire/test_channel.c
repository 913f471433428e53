#include "wire/channel.h"

#include "sockets.h"

TEST(a_plain_one_changes_no_byte)
{
	struct channel c;
	uint8_t bytes[] = "0123456789", *plain = NULL;
	struct iovec in[2] = { { bytes, 4 }, { bytes + 4, 6 } };
	const struct iovec *out = NULL;
	size_t used = 99, plain_n = 99;
	int n = 0;

	channel_init_plain(&c);
	assert_int_equal(channel_seal(&c, in, 2, &out, &n), ERR_OK);
	assert_ptr_equal(out, in);
	assert_int_equal(n, 2);
	assert_int_equal(channel_open(&c, bytes, 7, &used, &plain, &plain_n),
			 ERR_OK);
	assert_ptr_equal(plain, bytes);
	assert_int_equal(used, 7);
	assert_int_equal(plain_n, 7);
	assert_int_equal(channel_seal_end(&c, &out, &n), ERR_OK);
	assert_int_equal(n, 0);
	assert_false(channel_is_cut(&c));
	assert_false(channel_is_keyed(&c));
}

/* --- keyed ------------------------------------------------------------ */

struct fixture {
	struct keyring ring;
	struct channel a, b; /* a dialed b */
	uint8_t first[CHANNEL_FIRST_BYTES], second[CHANNEL_SECOND_BYTES];
};

static struct member_key make_key(uint8_t fill)
{
	struct member_key k = {};

	memset(k.secret, fill, sizeof k.secret);
	k.id = key_id_of(k.secret);
	return k;
}

static enum err answer(struct fixture *f,
		       const uint8_t first[CHANNEL_FIRST_BYTES],
		       struct key_id *id)
{
	uint8_t secret[KEY_BYTES] = { 2 }, in[CHANNEL_FIRST_BYTES];

	memcpy(in, first, sizeof in);
	return channel_answer(&f->ring, CHANNEL_TO_PEER, secret, in, f->second,
			      &f->b, id);
}

/* Dials with the last key of the ring. */
static void greet(struct fixture *f, size_t keys)
{
	uint8_t secret[KEY_BYTES] = { 1 };
	struct key_id id;
	struct noise x;

	memset(f, 0, sizeof *f);
	for (f->ring.n = 0; f->ring.n < keys; f->ring.n++)
		f->ring.v[f->ring.n] = make_key((uint8_t)(1 + f->ring.n));
	channel_dial(&x, &f->ring.v[keys - 1], CHANNEL_TO_PEER, secret,
		     f->first);
	assert_int_equal(answer(f, f->first, &id), ERR_OK);
	assert_int_equal(
		channel_dialed(&x, &f->ring.v[keys - 1], f->second, &f->a),
		ERR_OK);
}

static void end(struct fixture *f)
{
	channel_free(&f->a);
	channel_free(&f->b);
}

static void greet_with_one(struct fixture *f)
{
	greet(f, 1);
}

FIXTURE(greet_with_one, end);

/* What c sends of these vectors, as bytes of our own; of none its end. */
static uint8_t *sealed(struct channel *c, const struct iovec *in, int in_n,
		       size_t *n)
{
	const struct iovec *out = NULL;
	int out_n = 0;

	assert_int_equal(in_n > 0 ? channel_seal(c, in, in_n, &out, &out_n)
				  : channel_seal_end(c, &out, &out_n),
			 ERR_OK);
	assert_int_equal(out_n, 1);
	*n = out[0].iov_len;
	return exact_copy(out[0].iov_base, *n);
}

static uint8_t *sealed_text(struct channel *c, const char *text, size_t *n)
{
	struct iovec in = { (void *)text, strlen(text) };

	return sealed(c, &in, text[0] != '\0', n);
}

/* Opens a copy of these bytes, which must say that text (NULL: nothing yet) or
 * fail. */
static void assert_opens(struct channel *c, const uint8_t *bytes, size_t n,
			 enum err expected, const char *text)
{
	uint8_t *copy = exact_copy(bytes, n), *plain = NULL;
	size_t used = 0, plain_n = 0;

	assert_int_equal(channel_open(c, copy, n, &used, &plain, &plain_n),
			 expected);
	if (expected == ERR_OK) {
		assert_int_equal(used, text != NULL ? n : 0);
		assert_int_equal(plain_n, text != NULL ? strlen(text) : 0);
		assert_memory_equal(plain, text != NULL ? text : "", plain_n);
	}
	free(copy);
}

/* One tells the other. */
static void assert_told(struct channel *from, struct channel *to,
			const char *text, enum err expected)
{
	size_t n;
	uint8_t *bytes = sealed_text(from, text, &n);

	assert_int_equal(n, 4 + strlen(text) + TAG_BYTES);
	assert_true(text[0] == '\0' ||
		    memmem(bytes, n, text, strlen(text)) == NULL);
	assert_opens(to, bytes, n, expected, text);
	free(bytes);
}

/* Longer than a record, in pieces that end anywhere, and more than one call. */
FIXTURE_TEST(many_vectors_become_records_and_one_stream)
{
	size_t total = 3 * CHANNEL_RECORD_MAX + 77, n, at = 0, opened = 0;
	uint8_t *plain = malloc(total), *bytes, *in;
	struct iovec v[5];

	for (size_t i = 0; i < total; i++)
		plain[i] = (uint8_t)(i * 7 + i / 251);
	for (size_t i = 0; i < COUNT_OF(v); i++) {
		size_t len = i == 4 ? total - at : i * 5000; /* one is empty */

		v[i] = (struct iovec){ plain + at, len };
		at += len;
	}
	bytes = sealed(&f->a, v, COUNT_OF(v), &n);
	assert_int_equal(n, total + 4 * (4 + TAG_BYTES));
	at = 0;
	for (size_t came = 0; came < n;) {
		size_t used = 0, made = 0;

		came = n - came < 1777 ? n : came + 1777;
		assert_int_equal(channel_open(&f->b, bytes + opened,
					      came - opened, &used, &in, &made),
				 ERR_OK);
		assert_memory_equal(in, plain + at, made);
		at += made;
		opened += used;
	}
	assert_int_equal(at, total);
	assert_int_equal(opened, n);
	free(plain);
	free(bytes);
}

/* A changed length may also ask for more bytes than there are: then nothing
 * comes of it either. */
FIXTURE_TEST(every_single_bit_of_a_record_counts)
{
	size_t n;
	uint8_t *bytes = sealed_text(&f->a, "abc", &n);

	for (size_t bit = 0; bit < 8 * n; bit++) {
		uint8_t *changed = &bytes[bit / 8], right = *changed;
		size_t length = 0;
		bool waits;

		*changed ^= (uint8_t)(1u << bit % 8);
		for (size_t i = 0; i < 4; i++)
			length = length << 8 | bytes[i];
		waits = length > n - 4 &&
			length <= CHANNEL_RECORD_MAX + TAG_BYTES;
		assert_opens(&f->b, bytes, n, waits ? ERR_OK : ERR_SYNTAX,
			     NULL);
		*changed = right;
	}
	assert_opens(&f->b, bytes, n, ERR_OK, "abc");
	free(bytes);
}

FIXTURE_TEST(every_single_bit_of_a_greeting_counts)
{
	uint8_t first[CHANNEL_FIRST_BYTES], secret[KEY_BYTES] = { 1 };
	struct key_id id;
	struct noise x;

	for (size_t bit = 0; bit < 8 * sizeof first; bit++) {
		memcpy(first, f->first, sizeof first);
		first[bit / 8] ^= (uint8_t)(1u << bit % 8);
		assert_int_not_equal(answer(f, first, &id), ERR_OK);
	}
	channel_dial(&x, &f->ring.v[0], CHANNEL_TO_PEER, secret, first);
	f->second[0] ^= 1;
	assert_int_equal(channel_dialed(&x, &f->ring.v[0], f->second, &f->a),
			 ERR_SYNTAX);
}

FIXTURE_TEST(says_why_nobody_is_let_in)
{
	uint8_t first[CHANNEL_FIRST_BYTES], secret[KEY_BYTES] = { 1 };
	struct member_key other = make_key(77);
	struct noise x;
	struct key_id id;

	greet(f, 2);
	/* He names a key of ours that is not his. */
	other.id = f->ring.v[0].id;
	channel_dial(&x, &other, CHANNEL_TO_PEER, secret, first);
	assert_int_equal(answer(f, first, &id), ERR_RESET);
	other = make_key(77);
	channel_dial(&x, &other, CHANNEL_TO_PEER, secret, first);
	assert_int_equal(answer(f, first, &id), ERR_NOT_FOUND);
	assert_true(key_id_equal(&id, &other.id));
	channel_dial(&x, &f->ring.v[1], CHANNEL_TO_SEED, secret, first);
	assert_int_equal(answer(f, first, &id), ERR_UNKNOWN);
	first[4]++;
	assert_int_equal(answer(f, first, &id), ERR_VERSION);
	memset(first, '{', sizeof first);
	assert_int_equal(answer(f, first, &id), ERR_SYNTAX);
}

FIXTURE_TEST(each_key_of_the_ring_is_accepted)
{
	for (size_t keys = 1; keys <= KEYRING_MAX; keys++) {
		greet(f, keys);
		assert_true(key_id_equal(&f->b.key, &f->ring.v[keys - 1].id));
		assert_true(key_id_equal(&f->a.key, &f->b.key));
		assert_memory_equal(f->a.hash, f->b.hash, sizeof f->a.hash);
	}
}

FIXTURE_TEST(nothing_is_taken_twice_or_out_of_turn)
{
	uint8_t *one, *two;
	size_t n;

	one = sealed_text(&f->a, "one", &n);
	two = sealed_text(&f->a, "two", &n);
	assert_opens(&f->b, two, n, ERR_SYNTAX, NULL);
	for (size_t some = 0; some < n; some++) /* not whole: it waits */
		assert_opens(&f->b, one, some, ERR_OK, NULL);
	assert_opens(&f->b, one, n, ERR_OK, "one");
	assert_opens(&f->b, one, n, ERR_SYNTAX, NULL);
	/* Nor by who sealed it. */
	assert_opens(&f->a, two, n, ERR_SYNTAX, NULL);
	free(one);
	free(two);
}

FIXTURE_TEST(an_end_is_told_from_a_cut)
{
	assert_told(&f->a, &f->b, "hear, hear", ERR_OK);
	assert_told(&f->b, &f->a, "bye", ERR_OK);
	assert_told(&f->a, &f->b, "bye", ERR_OK);
	assert_true(channel_is_cut(&f->b));
	assert_told(&f->a, &f->b, "", ERR_OK);
	assert_false(channel_is_cut(&f->b));
	assert_true(channel_is_cut(&f->a));
	/* There is nothing behind the last one. */
	assert_told(&f->a, &f->b, "no", ERR_SYNTAX);
}

FIXTURE_TEST(lengths_out_of_range_are_not_waited_for)
{
	static const uint8_t lengths[][4] = { { 0, 0, 0, 0 },
					      { 0, 0, 0, TAG_BYTES - 1 },
					      { 0, 0, 0x40, TAG_BYTES + 1 },
					      { 0xff, 0xff, 0xff, 0xff } };

	for (size_t i = 0; i < COUNT_OF(lengths); i++)
		assert_opens(&f->b, lengths[i], 4, ERR_SYNTAX, NULL);
}

FIXTURE_TEST(a_quiet_one_keeps_little)
{
	uint8_t big[60000] = { 0 };
	struct iovec in = { big, sizeof big };
	size_t n;

	free(sealed(&f->a, &in, 1, &n));
	assert_true(f->a.sealed.cap >= n);
	channel_rest(&f->a);
	assert_in_range(f->a.sealed.cap, 0, 4096);
	free(sealed_text(&f->a, "little", &n));
	channel_rest(&f->a);
	assert_true(f->a.sealed.cap > 0);
}

FIXTURE_TEST(moving_leaves_nothing_behind)
{
	struct channel plain, c;

	assert_told(&f->a, &f->b, "first", ERR_OK);
	channel_init_plain(&plain);
	channel_move(&c, &f->a);
	assert_memory_equal(&f->a, &plain, sizeof plain);
	assert_told(&c, &f->b, "second", ERR_OK);
	channel_free(&c);
	assert_memory_equal(&c, &plain, sizeof plain);
}
