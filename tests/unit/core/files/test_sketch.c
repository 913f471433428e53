/* Finding the chunks of a sketch in a base (R29). */
#include "core/files/sketch.h"

#include "core/files/yield.h"
#include "scarce.h"
#include "test.h"

static uint8_t base[3 * PIECE_BYTES], part[PIECE_BYTES], data[PIECE_BYTES];
static bool filled[PIECE_BLOCKS];
static uint64_t origin; /* of `base` in its file */
static size_t bytes_read;
static bool read_fails;

static void randomize(uint8_t *bytes, size_t n, uint32_t x)
{
	for (size_t i = 0; i < n; i++) {
		x = x * 1664525 + 1013904223;
		bytes[i] = (uint8_t)(x >> 24);
	}
}

static bool read_base(void *ctx, uint8_t *out, uint32_t n, uint64_t offset)
{
	assert_compare(offset, <, 2 * FILE_BYTES_MAX);
	bytes_read += n;
	if (offset < origin || offset - origin + n > sizeof base)
		return false;
	memcpy(out, (uint8_t *)ctx + (offset - origin), n);
	return !read_fails;
}

/* Indexes a file of that size, which ends in `base`. */
static struct chunk_index *index_of(uint64_t size)
{
	struct chunk_index *x =
		chunk_index_new(&(struct file_ref){ .size = size });

	origin = size - sizeof base;
	randomize(base, sizeof base, 1);
	for (uint32_t i = 0; i < file_piece_count(origin); i++)
		chunk_index_add(x, (struct bytes){ 0 });
	for (size_t at = 0; at < sizeof base; at += PIECE_BYTES) {
		assert_false(chunk_index_is_complete(x));
		chunk_index_add(x, (struct bytes){ base + at, PIECE_BYTES });
	}
	assert_true(chunk_index_is_complete(x));
	return x;
}

/* Returns how many blocks of `part` must travel, and checks the others. */
static unsigned missing(const struct chunk_index *x)
{
	struct chunk_reader r = { read_base, base, x };
	struct msg_part m = { .length = PIECE_BYTES };
	unsigned count = 0;

	bytes_read = 0;
	memset(data, 0, sizeof data);
	m.packed = sketch_of((struct bytes){ part, PIECE_BYTES }, data);
	assert_true(sketch_fill_from_base(&r, &m, data, filled));
	for (size_t at = 0; at < PIECE_BYTES; at += BLOCK_BYTES)
		if (filled[at / BLOCK_BYTES])
			assert_memory_equal(data + at, part + at, BLOCK_BYTES);
		else
			count++;
	return count;
}

TEST(a_moved_part_is_read_once_and_a_new_one_not_at_all)
{
	struct chunk_index *x = index_of(sizeof base);

	memcpy(part, base + 400001, sizeof part);
	assert_int_equal(missing(x), 0);
	assert_int_equal(bytes_read, sizeof part);
	read_fails = true;
	assert_int_equal(missing(x), PIECE_BLOCKS);
	read_fails = false;
	randomize(part, sizeof part, 2);
	assert_int_equal(missing(x), PIECE_BLOCKS);
	assert_int_equal(bytes_read, 0);
	free(x);
}

TEST(a_change_costs_only_the_blocks_around_it)
{
	struct chunk_index *x = index_of(sizeof base);

	memcpy(part + 3, base, sizeof part - 3);
	assert_in_range(missing(x), 1, 5);
	memcpy(part, base + 500000, 100000);
	assert_in_range(missing(x), 1, 5);
	base[200000] ^= 1; /* damage since it was indexed */
	assert_in_range(missing(x), 2, 10);
	free(x);
}

TEST(the_largest_base_has_a_bounded_index_that_reaches_its_end)
{
	struct chunk_index *x = index_of(FILE_BYTES_MAX);

	assert_int_equal(x->slots * sizeof *x->hints, 4 << 20);
	memcpy(part, base + sizeof base - sizeof part, sizeof part);
	assert_int_equal(missing(x), 0);
	scarce_after(0, false);
	assert_null(chunk_index_new(&x->base));
	assert_int_equal(scarce_end(), 1);
	free(x);
}

TEST(a_crowded_index_finds_early_and_late_pieces)
{
	struct chunk_index *x =
		chunk_index_new(&(struct file_ref){ .size = 20000 });

	free(index_of(sizeof base));
	for (size_t at = 0; at < sizeof base; at += PIECE_BYTES)
		chunk_index_add(x, (struct bytes){ base + at, PIECE_BYTES });
	for (size_t at = 0; at < sizeof base; at += PIECE_BYTES) {
		memcpy(part, base + at, sizeof part);
		assert_int_equal(missing(x), 0);
	}
	free(x);
}

TEST(a_sketch_is_the_same_on_every_machine)
{
	uint8_t sketch[SKETCH_BYTES];
	char hex[DIGEST_HEX + 1];
	struct digest d;

	randomize(part, sizeof part, 3);
	memset(part, 0, 40000);
	d = digest_of(sketch,
		      sketch_of((struct bytes){ part, sizeof part }, sketch));
	digest_format(&d, hex);
	assert_memory_equal(hex, "0685a8bb4ab4b800", 16);
}

TEST(a_sketch_has_few_chunks_that_add_up_to_its_part)
{
	const struct {
		uint32_t packed, length;
		bool valid;
	} rows[] = {
		{ 16, 2 * 257, true },     { 16, 2 * 257 + 1, false },
		{ 17, 2 * 257, false },    { 16, 2 * 257 - 1, false },
		{ 1024, 128 * 257, true }, { 1032, 129 * 257, false },
		{ 0, 1, false },
	};
	struct chunk_index *x = index_of(sizeof base);
	struct chunk_reader r = { read_base, base, x };

	EACH_ROW (i, rows) {
		struct msg_part m = { .length = rows[i].length,
				      .packed = rows[i].packed };

		memset(data, 1, sizeof data);
		assert_int_equal(sketch_fill_from_base(&r, &m, data, filled),
				 rows[i].valid);
	}
	free(x);
}

TEST(small_files_and_huge_bases_are_not_worthwhile)
{
	assert_true(sketch_is_worthwhile(32769, 32769));
	assert_false(sketch_is_worthwhile(32768, 32769));
	assert_false(sketch_is_worthwhile(32769, 32768));
	assert_true(sketch_is_worthwhile(100000, 6400000));
	assert_false(sketch_is_worthwhile(100000, 6400001));
}

TEST(a_piece_gets_one_sketch_and_then_requests_for_the_rest)
{
	struct pieces p = { 0 };
	struct rng rng = { 0 };
	struct extent s = { 0 }, other;
	const bool some[PIECE_BLOCKS] = { true, false, false, true, true };

	assert_true(pieces_reset(&p, 9000));
	assert_false(pieces_claim_sketch(&p, 0, &s));
	assert_false(pieces_receive_sketch(&p, s, some));
	p.offers[0] = p.offers[1] = (const uint8_t *)"\xff";
	assert_true(pieces_claim(&p, 0, BLOCK_BYTES, &rng, &s));
	assert_true(pieces_claim_sketch(&p, 0, &s));
	assert_int_equal(s.offset, 0);
	assert_int_equal(s.length, 9000);
	assert_false(pieces_claim(&p, 1, BLOCK_BYTES, &rng, &other));
	assert_false(pieces_receive_sketch(&p, s, some));
	assert_int_equal(p.held, 9000 - 4096);
	assert_true(pieces_claim(&p, 1, PIECE_BYTES, &rng, &s));
	assert_false(pieces_claim_sketch(&p, 1, &s));
	assert_int_equal(s.offset, 2048);
	assert_int_equal(s.length, 4096);
	assert_true(pieces_receive_sketch(&p, s, (bool[PIECE_BLOCKS]){ 1, 1 }));
	pieces_free(&p);
}

TEST(sketched_pieces_travel_in_order_for_the_stream)
{
	const bool none[PIECE_BLOCKS] = { 0 };
	struct pieces p = { 0 };
	struct rng rng = { 0 };
	struct extent s[8], rest;

	assert_true(pieces_reset(&p, UINT64_C(8) * PIECE_BYTES));
	for (size_t i = 0; i < 8; i++) {
		p.offers[0] = (const uint8_t *)(i == 0 ? "\x01" : "\xff");
		assert_true(pieces_claim(&p, 0, BLOCK_BYTES, &rng, &s[i]));
		assert_true(pieces_claim_sketch(&p, 0, &s[i]));
	}
	for (size_t i = 0; i < 8; i++)
		assert_false(pieces_receive_sketch(&p, s[i], none));
	for (uint32_t i = 0; i < 8; i++) {
		assert_true(pieces_claim(&p, 0, PIECE_BYTES, &rng, &rest));
		assert_int_equal(rest.offset / PIECE_BYTES, i);
		pieces_verify(&p, i, pieces_receive(&p, rest));
	}
	pieces_free(&p);
}

TEST(the_answer_to_a_sketch_is_packed_and_never_shorter)
{
	const struct msg_part asked = { .length = 4096,
					.budget = 2048,
					.sketch = true };
	struct msg_part m = { .length = 4096, .packed = 8 };

	assert_true(part_matches_request(&m, &asked));
	assert_true(m.sketch);
	m.length = 2048;
	assert_false(part_matches_request(&m, &asked));
	assert_false(part_matches_request(&(struct msg_part){ .length = 4096 },
					  &asked));
}

TEST(only_a_fast_connection_gives_up_sketches_that_fill_nothing)
{
	struct msg_part m = { .packed = 512, .sketch = true };
	struct yield y = { .factor = 3, .wire_bytes = 1000000 };

	for (int i = 0; i < 32; i++) {
		assert_true(yield_wants_sketch(&y));
		yield_record_reply(&y, &m, 0);
		assert_int_equal(yield_sketch_budget(&y, 8192), 4096);
	}
	assert_false(yield_wants_sketch(&y));
	yield_record_reply(&y, &m, 1000);
	assert_true(yield_wants_sketch(&y));
	m.length = BLOCK_BYTES;
	yield_record_reply(&y, &m, 0);
	assert_true(yield_wants_sketch(&y));
	assert_int_equal(y.factor, 3);
	assert_int_equal(yield_sketch_budget(&y, 8192), BLOCK_BYTES);
}

TEST(a_fast_connection_still_looks_for_the_end_of_new_content)
{
	struct yield y = { .wire_bytes = 1000000, .misses = 32 };
	unsigned sketches = 0;

	for (int i = 0; i < 64; i++) {
		yield_record_reply(
			&y, &(struct msg_part){ .length = PIECE_BYTES }, 0);
		sketches += yield_wants_sketch(&y);
	}
	assert_int_equal(sketches, 4);
}
