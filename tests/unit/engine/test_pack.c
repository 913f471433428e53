/* The formats of zstd that a compressed part may have. */
#include "engine/files/pack.h"

#include "test.h"

/* Each frame holds "text" in one uncompressed block. */
#define CURRENT_HEAD "\x28\xb5\x2f\xfd\0\0"
#define BLOCK "\x20\0\0text"
#define LAST_BLOCK "\x21\0\0text"
#define CURRENT CURRENT_HEAD LAST_BLOCK
#define OBSOLETE "\x27\xb5\x2f\xfd\0\0\x40\0\x04text\xc0\0\0" /* zstd 0.7 */
#define SKIPPABLE "\x50\x2a\x4d\x18\0\0\0\0"

#define FRAME(bytes, length) unpacks(bytes, sizeof(bytes) - 1, length, false)
#define STREAM(bytes) unpacks(bytes, sizeof(bytes) - 1, 4, true)

static struct packer packer;

static int setup(void **state)
{
	(void)state;
	packer = (struct packer){ .base.fd = -1 };
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	packer_free(&packer);
	return 0;
}

static bool unpacks(const char *bytes, uint32_t n, uint32_t length, bool stream)
{
	struct msg_part m = { .length = length, .packed = n, .stream = stream };
	uint8_t data[64];

	memcpy(data, bytes, n);
	if (!unpack(&packer, &m, data))
		return false;
	assert_memory_equal(data, "texttext", length);
	return true;
}

TEST_WITH(a_part_is_one_frame_of_the_current_format, setup, teardown)
{
	assert_true(FRAME(CURRENT, 4));
	assert_false(FRAME(OBSOLETE, 4));
	assert_false(FRAME(CURRENT OBSOLETE, 8));
	assert_false(FRAME(SKIPPABLE OBSOLETE, 4));
	assert_false(FRAME("\x28\xb5", 4));
}

TEST_WITH(a_stream_begins_in_the_current_format, setup, teardown)
{
	assert_false(STREAM(OBSOLETE));
	assert_true(STREAM(CURRENT_HEAD BLOCK));
	assert_true(STREAM(BLOCK));
}

TEST_WITH(no_obsolete_frame_follows_the_end_of_a_stream, setup, teardown)
{
	assert_true(STREAM(CURRENT_HEAD BLOCK));
	assert_true(STREAM(LAST_BLOCK));
	assert_false(STREAM(OBSOLETE));
}

TEST_WITH(no_obsolete_frame_follows_half_a_header, setup, teardown)
{
	assert_false(STREAM("\x28\xb5\x2f\xfd"));
	assert_false(STREAM(OBSOLETE));
}
