/* Names of owners, seals, and the records that no table stores. */
#include "owners.h"

#define ID16 "seedpeer.owner.spk1-0123456789abcdef"
#define SHADOW "$file:0123456789abcdef0123456789abcdef"

static void assert_hex(const void *bytes, size_t n, const char *expected)
{
	struct buf hex = { 0 };

	for (size_t i = 0; i < n; i++)
		buf_fmt(&hex, "%02x", ((const uint8_t *)bytes)[i]);
	assert_string_equal(buf_text(&hex), expected);
	buf_free(&hex);
}

/* Returns whether the bytes begin with a record that its owner has sealed. */
static bool is_genuine(struct bytes all)
{
	struct record r;

	return record_next(&all, &r) && owner_verify_record(&r);
}

TEST(a_key_is_owned_if_its_third_word_looks_like_an_id)
{
	static const struct {
		const char *key, *owner;
	} rows[] = {
		{ OWNED "a", OWNER_NAME },
		{ OWNED "a.b/c", OWNER_NAME },
		{ OWNED, OWNER_NAME },
		{ "file~" OWNED "a", OWNER_NAME },
		{ ID16 ".a", ID16 },
		{ ID16 "ILOUilou.a", ID16 "ILOUilou" },
		{ ID16 "012345678.a", "" },
		{ "seedpeer.owner.spk1-0123456789abcde.a", "" },
		{ "seedpeer.owner.email", "" },
		{ "seedpeer.owner.customerservices.a", "" },
		{ "seedpeer.owner.internationalization.a", "" },
		{ "seedpeer.owner.abcdefghjkmnpqrstvwx.a", "" },
		{ "seedpeer.owner.0123456789abcdef0123.a", "" },
		{ "seedpeer.owner..a", "" },
		{ "seedpeer.owner.", "" },
		{ OWNER_NAME, "" },
		{ OWNER_NAME "/a", "" },
		{ OWNER_NAME "-a.b", "" },
		{ "a." OWNED "a", "" },
		{ "$" OWNED "a", "" },
		{ "file~file~" OWNED "a", "" },
		{ "Seedpeer.owner.0123456789abcdef.a", "" },
		{ "file~", "" },
		{ "a", "" },
	};

	EACH_ROW (i, rows) {
		size_t n = strlen(rows[i].key);
		char *key = exact_copy(rows[i].key, n);
		struct plain_text owner =
			key_owner((struct plain_text){ key, n });

		assert_int_equal(owner.n, strlen(rows[i].owner));
		if (owner.n > 0)
			assert_text(owner, rows[i].owner);
		free(key);
	}
}

TEST(an_owner_has_only_the_keys_with_exactly_its_name)
{
	struct owner o = owner_from(0);

	assert_true(owner_owns_key(&o.name, text_of(OWNED "a")));
	assert_true(owner_owns_key(&o.name, text_of("file~" OWNED "a")));
	assert_false(owner_owns_key(&o.name, text_of(OWNER_NAME)));
	assert_false(owner_owns_key(&o.name, text_of(OWNER_NAME "0.a")));
	assert_false(owner_owns_key(
		&o.name, text_of("seedpeer.owner.spk1-v6ps2j3sga1cxg2ckpd.a")));
	assert_false(owner_owns_key(
		&o.name,
		text_of("seedpeer.owner.spk1-V6ps2j3sga1cxg2ckpd4.a")));
}

/* The expected values were computed with another implementation. */
TEST(the_name_and_the_seal_match_the_test_vector)
{
	struct owner o = owner_from(0);
	struct buf b = { 0 }, seal = { 0 };
	struct record r = { .key = text_of(OWNED "price.tea"),
			    .writer = text_of("alpha"),
			    .data = { (const uint8_t *)"250", 3 },
			    .version = 1798257000000 };

	assert_string_equal(o.name.s, OWNER_NAME);
	record_add(&b, &r);
	r = first_record(bytes_of(&b));
	assert_hex(hash_of(b.data, b.len).b, HASH_BYTES,
		   "061a26e039b0483ce2ae2ad487c46ac6");
	owner_sign_record(&o, &r, &seal);
	assert_hex(seal.data, seal.len,
		   "000000000000000000020000000060243a"
		   "391e1cc7f2f8a4c9fba4fab15e567ffc"
		   "e2d9f1be1bb43a01459686b545e5f7a5"
		   "b78eafbed1e4fa67b5bc646025de8ae7"
		   "5022c25c10aaf664559c68b0c648ad67"
		   "574ccf1beb2e05430b6169f9eb6cbffc"
		   "7fac9dd4b35b0b97f06094dc84c33006");
	buf_free(&b);
	buf_free(&seal);
}

TEST(a_seal_covers_every_byte_of_a_value_a_file_and_their_deletions)
{
	for (unsigned kind = 0; kind < 4; kind++) {
		struct buf b = { 0 };

		add_sealed(&b, kind & 1 ? "file~" OWNED "a" : OWNED "a", 7,
			   kind & 2 ? DELETED : 3);
		assert_true(records_are_valid(bytes_of(&b)));
		assert_true(is_genuine(bytes_of(&b)));
		assert_int_equal(first_record(bytes_of(&b)).deleted, kind >= 2);
		for (size_t i = 0; i < b.len; i++) {
			uint8_t *copy = exact_copy(b.data, b.len);

			copy[i] ^= (uint8_t)(1U << i % 8);
			assert_false(is_genuine((struct bytes){ copy, b.len }));
			free(copy);
		}
		buf_free(&b);
	}
}

TEST(a_seal_of_another_owner_or_record_or_a_part_of_one_is_invalid)
{
	struct owner thief = owner_from(1);
	struct buf good = { 0 }, b = { 0 };

	add_sealed_by(&thief, &b, OWNED "a", 7, 3);
	assert_true(first_record(bytes_of(&b)).sealed);
	assert_false(is_genuine(bytes_of(&b)));
	buf_reset(&b);
	add_sealed(&good, OWNED "a", 7, 3);
	add_record(&b, OWNED "a", 8, 3);
	assert_false(is_genuine(bytes_of(&b)));
	buf_add(&b, good.data + good.len - SEAL_BYTES, SEAL_BYTES);
	assert_false(is_genuine(bytes_of(&b)));
	good.len--;
	assert_false(first_record(bytes_of(&good)).sealed);
	assert_false(records_are_valid(bytes_of(&good)));
	buf_free(&good);
	buf_free(&b);
}

TEST(only_an_owned_record_takes_a_seal_and_only_one)
{
	struct buf b = { 0 };
	struct bytes rest;
	struct record r;

	add_sealed(&b, "a", 1, 1);
	add_sealed(&b, OWNED "a", 1, 1);
	assert_true(buf_reserve(&b, SEAL_BYTES));
	buf_add(&b, b.data + b.len - SEAL_BYTES, SEAL_BYTES);
	rest = bytes_of(&b);
	assert_true(records_are_valid(rest));
	assert_true(record_next(&rest, &r));
	assert_false(r.sealed);
	assert_false(record_is_unstorable(&r));
	assert_true(record_next(&rest, &r));
	assert_true(record_is_unstorable(&r));
	assert_true(record_next(&rest, &r));
	assert_true(r.sealed);
	assert_false(record_is_unstorable(&r));
	assert_int_equal(record_size(&r), r.encoded.n + 113);
	assert_true(record_next(&rest, &r));
	assert_true(record_is_unstorable(&r));
	assert_int_equal(rest.n, 0);
	buf_free(&b);
}

TEST(a_machine_with_the_stored_key_of_a_file_is_stray)
{
	static const struct {
		const char *key;
		uint64_t version;
		size_t size;
		bool stray;
	} rows[] = {
		{ SHADOW, 1, 3, true },
		{ SHADOW, 1, DELETED, true },
		{ SHADOW "0", 1, 3, false },
		{ "$file:0123456789abcdef0123456789abcdeg", 1, 3, false },
		{ "$file:a", 1, 3, false },
		{ "file~a", 1, 3, false },
		{ "file~a", 1, DELETED, false },
		{ "$:", 1, 96, false },
	};

	EACH_ROW (i, rows) {
		struct buf b = { 0 };
		struct record r;

		add_record(&b, rows[i].key, rows[i].version, rows[i].size);
		r = first_record(bytes_of(&b));
		assert_int_equal(record_is_unstorable(&r), rows[i].stray);
		buf_free(&b);
	}
}

TEST(a_client_may_neither_import_a_seal_nor_forget_a_file)
{
	struct msg_value_request q = { .action = VALUE_IMPORT };
	struct buf b = { 0 };

	add_sealed(&b, OWNED "a", 1, 1);
	q.data = bytes_of(&b);
	assert_int_equal(value_request_check(&q).status, VALUE_INVALID);
	q.data.n -= SEAL_BYTES;
	assert_int_equal(value_request_check(&q).status, VALUE_OK);
	q = (struct msg_value_request){ .action = VALUE_FORGET,
					.keys = text_of(SHADOW) };
	assert_int_equal(value_request_check(&q).status, VALUE_INVALID);
	q.keys.n--;
	assert_int_equal(value_request_check(&q).status, VALUE_OK);
	buf_free(&b);
}
