/* What the connections of a download request (R29). */
#include "core/files/pieces.h"

#include "test.h"

#define SIZE (5 * PIECE_BYTES + 3000)

static const uint8_t all[] = { 0xff };
static struct rng rng;

static struct extent claim(struct pieces *p, unsigned source, uint32_t most)
{
	struct extent e = { 0 };

	(void)pieces_claim(p, source, most, &rng, &e);
	return e;
}

TEST(a_source_in_order_continues_with_the_next_piece_that_only_it_has)
{
	static const uint8_t fourth[] = { 1 << 4 };

	for (int round = 0; round < 20; round++) {
		struct pieces p = { 0 };

		assert_true(pieces_reset(&p, SIZE));
		p.offers[0] = all;
		p.offers[1] = fourth;
		p.in_order[0] = true;
		for (uint64_t i = 1; i < 4; i++)
			assert_int_equal(claim(&p, 0, PIECE_BYTES).offset,
					 i * PIECE_BYTES);
		assert_int_not_equal(claim(&p, 0, PIECE_BYTES).offset,
				     4 * PIECE_BYTES);
		pieces_free(&p);
	}
}

TEST(every_byte_arrives_once_although_connections_end)
{
	struct extent open[SOURCES_MAX] = { 0 };
	uint8_t seen[SIZE / BLOCK_BYTES + 1] = { 0 };
	struct pieces p = { 0 };

	assert_true(pieces_reset(&p, SIZE));
	for (int step = 0; step < 5000; step++) {
		unsigned source = (unsigned)rng_below(&rng, SOURCES_MAX);
		struct extent e = open[source];

		if (rng_below(&rng, 4) == 0) {
			pieces_release_claims(&p, source);
			e.length = 0;
		}
		for (uint32_t at = 0; at < e.length; at += BLOCK_BYTES)
			assert_int_equal(seen[(e.offset + at) / BLOCK_BYTES]++,
					 0);
		if (e.length > 0 && pieces_receive(&p, e))
			pieces_verify(&p, (uint32_t)(e.offset / PIECE_BYTES),
				      true);
		p.offers[source] = all;
		open[source] =
			claim(&p, source, (uint32_t)BLOCK_BYTES << step % 5);
	}
	assert_int_equal(p.verified, 6);
	assert_int_equal(p.held, SIZE);
	pieces_free(&p);
}

TEST(after_wrong_bytes_a_piece_has_one_source_at_a_time)
{
	struct pieces p = { .exclusive = true };

	assert_true(pieces_reset(&p, PIECE_BYTES));
	p.offers[0] = p.offers[1] = all;
	assert_int_equal(claim(&p, 0, BLOCK_BYTES).length, BLOCK_BYTES);
	assert_int_equal(claim(&p, 1, BLOCK_BYTES).length, 0);
	pieces_release_claims(&p, 0);
	assert_int_equal(claim(&p, 1, PIECE_BYTES).length, PIECE_BYTES);
	pieces_free(&p);
}

TEST(an_abandoned_piece_is_continued_first)
{
	struct pieces p = { 0 };
	struct extent e;

	assert_true(pieces_reset(&p, SIZE));
	p.offers[0] = p.offers[1] = all;
	e = claim(&p, 0, BLOCK_BYTES);
	assert_false(pieces_receive(&p, e));
	pieces_release_claims(&p, 0);
	assert_int_equal(claim(&p, 1, BLOCK_BYTES).offset, e.offset + e.length);
	pieces_free(&p);
}

TEST(a_rare_piece_goes_first_and_again_if_it_is_wrong)
{
	struct pieces p = { 0 };

	assert_true(pieces_reset(&p, SIZE));
	p.offers[0] = all;
	p.offers[1] = (const uint8_t *)"\xfd";
	p.offers[2] = (const uint8_t *)"\xc0"; /* beyond the end */
	for (int i = 0; i < 10; i++) {
		struct extent e = claim(&p, 0, PIECE_BYTES);

		assert_int_equal(e.offset, PIECE_BYTES);
		assert_true(pieces_receive(&p, e));
		pieces_verify(&p, 1, false);
	}
	assert_int_equal(p.held, 0);
	assert_false(bitmap_has(p.have, 1));
	assert_int_equal(claim(&p, 2, PIECE_BYTES).length, 0);
	pieces_free(&p);
}
