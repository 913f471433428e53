#include "engine/member/history.h"

#include "frames.h"

#include "base/rng.h"

/* The last hundred are shown one by one, however they were batched. */
TEST(the_last_hundred_messages_are_shown_in_order)
{
	struct identity run = { .incarnation = 1,
				.addr = { .family = ADDR_V4, .port = 1 } };
	struct history_entry out[HISTORY_MAX];
	uint64_t next = 1;
	struct history h;
	struct rng r;

	rng_init(&r, 3);
	history_init(&h);
	assert_int_equal(history_copy(&h, out), 0);
	while (next < 3000) {
		/* Mostly few, sometimes more than there is room for. */
		uint64_t n = 1 + rng_below(&r, rng_below(&r, 9) == 0 ? 150 : 3);
		struct batch *b = batch_of(&run, next, next + n - 1, "text");
		struct slice v = batch_all(b);
		unsigned shown;

		history_add(&h, &v, v.last % 2, (int64_t)v.last);
		batch_release(b);
		next += n;
		shown = history_copy(&h, out);
		assert_int_equal(shown, next > 100 ? 100 : next - 1);
		for (unsigned i = 0; i < shown; i++) {
			assert_int_equal(out[i].v.first, next - shown + i);
			assert_int_equal(out[i].v.last, out[i].v.first);
			assert_int_equal(out[i].sent, out[i].wall_ms % 2);
			assert_compare(out[i].wall_ms, >=,
				       (int64_t)out[i].v.last);
			batch_release(out[i].v.batch);
		}
	}
	history_free(&h);
}
