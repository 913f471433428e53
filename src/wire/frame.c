#include "wire/frame.h"

#include "base/big_endian.h"

enum err frame_head_read(const uint8_t bytes[FRAME_HEAD_BYTES], uint32_t limit,
			 struct frame_head *out)
{
	uint32_t n = (uint32_t)big_endian(bytes + 4, 4);

	if (bytes[0] != FRAME_VERSION)
		return ERR_VERSION;
	if ((bytes[1] & ~FRAME_FLAGS) != 0 || bytes[3] != 0)
		return ERR_SYNTAX;
	if (n < FRAME_BODY_MIN || n > limit)
		return ERR_RANGE;
	*out = (struct frame_head){ .flags = bytes[1],
				    .hops = bytes[2],
				    .body_bytes = n };
	return ERR_OK;
}

void frame_head_write(const struct frame_head *h,
		      uint8_t bytes[FRAME_HEAD_BYTES])
{
	bytes[0] = FRAME_VERSION;
	bytes[1] = h->flags;
	bytes[2] = h->hops;
	bytes[3] = 0;
	big_endian_write(bytes + 4, 4, h->body_bytes);
}

void frame_head_mark(uint8_t bytes[FRAME_HEAD_BYTES], uint8_t flags,
		     uint8_t hops)
{
	bytes[1] = flags;
	bytes[2] = hops;
}
