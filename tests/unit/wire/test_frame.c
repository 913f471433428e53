#include "wire/frame.h"

#include "test.h"

static enum err read_head(const uint8_t bytes[FRAME_HEAD_BYTES], uint32_t limit,
			  struct frame_head *out)
{
	uint8_t *copy = exact_copy(bytes, FRAME_HEAD_BYTES);
	enum err e = frame_head_read(copy, limit, out);

	free(copy);
	return e;
}

TEST(writes_the_header_of_the_protocol_and_reads_it)
{
	static const struct {
		struct frame_head h;
		uint8_t bytes[FRAME_HEAD_BYTES];
	} t[] = {
		{ { FRAME_RECOVERY | FRAME_SPREAD, 255, FRAME_BODY_MAX },
		  { 1, 3, 255, 0, 0, 0x18, 0, 0 } },
		{ { FRAME_SPREAD, 7, 0x10203 }, { 1, 2, 7, 0, 0, 1, 2, 3 } },
		{ { 0, 0, 2 }, { 1, 0, 0, 0, 0, 0, 0, 2 } },
	};

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		struct frame_head out;
		uint8_t bytes[FRAME_HEAD_BYTES];

		frame_head_write(&t[i].h, bytes);
		assert_memory_equal(bytes, t[i].bytes, sizeof bytes);
		assert_int_equal(read_head(bytes, FRAME_BODY_MAX, &out),
				 ERR_OK);
		assert_int_equal(out.flags, t[i].h.flags);
		assert_int_equal(out.hops, t[i].h.hops);
		assert_int_equal(out.body_bytes, t[i].h.body_bytes);
	}
}

TEST(refuses_another_version_and_bits_that_must_be_zero)
{
	struct frame_head out;

	for (int v = 0; v < 256; v++) {
		uint8_t version[] = { (uint8_t)v, 0, 0, 0, 0, 0, 0, 2 };
		uint8_t flags[] = { 1, (uint8_t)v, 0, 0, 0, 0, 0, 2 };
		uint8_t zero[] = { 1, 0, 0, (uint8_t)v, 0, 0, 0, 2 };

		assert_int_equal(read_head(version, 512, &out),
				 v == 1 ? ERR_OK : ERR_VERSION);
		assert_int_equal(read_head(flags, 512, &out),
				 v <= 3 ? ERR_OK : ERR_SYNTAX);
		assert_int_equal(read_head(zero, 512, &out),
				 v == 0 ? ERR_OK : ERR_SYNTAX);
	}
}

TEST(refuses_a_length_outside_of_its_limits)
{
	static const struct {
		uint32_t n, limit;
		enum err e;
	} t[] = {
		{ 0, 512, ERR_RANGE },
		{ 1, 512, ERR_RANGE },
		{ 2, 512, ERR_OK },
		{ 512, FRAME_BODY_STRANGER_MAX, ERR_OK },
		{ 513, FRAME_BODY_STRANGER_MAX, ERR_RANGE },
		{ FRAME_BODY_MAX, FRAME_BODY_MAX, ERR_OK },
		{ FRAME_BODY_MAX + 1, FRAME_BODY_MAX, ERR_RANGE },
		{ 0x80000000, FRAME_BODY_MAX, ERR_RANGE },
		{ 0xffffffff, FRAME_BODY_MAX, ERR_RANGE },
	};

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		struct frame_head h = { .body_bytes = t[i].n };
		struct frame_head out = { .body_bytes = 3 };
		uint8_t bytes[FRAME_HEAD_BYTES];

		frame_head_write(&h, bytes);
		assert_int_equal(read_head(bytes, t[i].limit, &out), t[i].e);
		assert_int_equal(out.body_bytes, t[i].e == ERR_OK ? t[i].n : 3);
	}
}

TEST(marks_a_header_and_leaves_its_length)
{
	struct frame_head h = { .hops = 3, .body_bytes = 300 };
	uint8_t bytes[FRAME_HEAD_BYTES];

	frame_head_write(&h, bytes);
	frame_head_mark(bytes, FRAME_RECOVERY, 9);
	assert_int_equal(read_head(bytes, FRAME_BODY_MAX, &h), ERR_OK);
	assert_int_equal(h.flags, FRAME_RECOVERY);
	assert_int_equal(h.hops, 9);
	assert_int_equal(h.body_bytes, 300);
}
