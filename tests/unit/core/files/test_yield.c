/* The pure decisions behind compressed parts. */
#include "test.h"

#include "core/files/anchors.h"
#include "core/files/yield.h"

TEST(only_a_budget_allows_a_shorter_or_packed_answer)
{
	const struct {
		uint32_t budget, length, packed;
		bool valid;
	} rows[] = {
		{ 0, 5000, 0, true },     { 0, 5000, 9, false },
		{ 0, 2048, 0, false },    { 2048, 5000, 9, true },
		{ 2048, 4096, 0, true },  { 2048, 4000, 9, false },
		{ 2048, 6144, 9, false },
	};

	EACH_ROW (i, rows) {
		struct msg_part request = { .length = 5000,
					    .budget = rows[i].budget };
		struct msg_part answer = { .length = rows[i].length,
					   .packed = rows[i].packed };

		assert_int_equal(part_matches_request(&answer, &request),
				 rows[i].valid);
	}
}

TEST(a_fast_line_gets_plain_parts)
{
	const struct msg_part m = { .length = 200000,
				    .budget = 100000,
				    .packed = 50000 };
	struct yield slow = { 0 }, fast = { 0 };

	for (int64_t i = 0; i < 20; i++) {
		yield_record_reply(&slow, &m, 10 * i);
		yield_record_reply(&fast, &m, i);
	}
	assert_true(yield_should_compress(&slow));
	assert_int_equal(yield_content_bytes(&slow, 2048), 8192);
	assert_false(yield_should_compress(&fast));
	assert_int_equal(yield_content_bytes(&fast, 2048), 2048);
}

TEST(a_part_is_found_where_most_of_it_was)
{
	static uint8_t old[100000], part[20000];
	static struct anchors a;
	const struct bytes data = { part, sizeof part };
	uint32_t x = 1;
	int64_t at = 0;

	for (size_t i = 0; i < sizeof old; i++) {
		x = x * 1664525 + 1013904223;
		old[i] = (uint8_t)(x >> 24);
	}
	for (uint32_t i = 0, n = anchors_begin(&a, sizeof old); i < n; i++)
		anchors_add(&a, i, old + i * a.stride);
	assert_false(anchors_locate(&a, data, sizeof part, &at));
	memcpy(part, old + 70001, sizeof part);
	memcpy(part, old + 7, 5000);
	assert_true(anchors_locate(&a, data, sizeof part, &at));
	assert_int_equal(at, 70001);
	assert_true(anchors_locate(&a, data, 10, &at));
	assert_int_equal(at, 7);
}

TEST(a_budget_is_the_expected_size_in_whole_blocks)
{
	assert_int_equal(yield_wire_bytes(&(struct yield){ 0 }, 1), 2048);
	assert_int_equal(yield_wire_bytes(&(struct yield){ 0 }, 20000), 20480);
	assert_int_equal(
		yield_wire_bytes(&(struct yield){ .factor = 5 }, 20000), 4096);
}
