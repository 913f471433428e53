#include "wire/batch.h"

#include "frames.h"
#include "scarce.h"

#include <pthread.h>

static const struct identity run = { .incarnation = 5,
				     .addr = { .family = ADDR_V4, .port = 1 } };

/* Messages 11 .. 20, signed, as they came over three hops. */
static struct batch *ten(void)
{
	struct batch *b = batch_of(&run, 11, 20, "text");

	memset(b->key, 'k', SIGN_KEY_TEXT);
	batch_mark(b, 0, 3);
	return b;
}

/* Messages first .. last, whole, from that run, and marked like this. */
static void check_batch(const struct batch *b, uint64_t first, uint64_t last,
			uint8_t flags, uint8_t hops)
{
	assert_int_equal(b->first, first);
	assert_int_equal(b->n, last - first + 1);
	assert_int_equal(b->items[0].at, 0);
	assert_true(identity_equal(&b->run, &run));
	assert_int_equal(strlen(b->key), SIGN_KEY_TEXT);
	assert_int_equal(b->flags, flags);
	assert_int_equal(b->hops, hops);
	for (uint64_t seq = first; seq <= last; seq++) {
		const uint8_t *head = batch_body(b, seq) - FRAME_HEAD_BYTES;
		struct frame_head h;
		struct message m;
		size_t n;

		assert_int_equal(frame_head_read(head, FRAME_BODY_MAX, &h),
				 ERR_OK);
		assert_int_equal(h.flags, flags);
		assert_int_equal(h.hops, hops);
		assert_int_equal(h.body_bytes, batch_body_bytes(b, seq));
		assert_memory_equal(codec_data(b, seq, &n, &m), "text", 4);
		assert_null(m.memory); /* it is not copied */
		assert_int_equal(codec_open(b, seq, &m), ERR_OK);
		assert_int_equal(m.message.seq, seq);
		message_clear(&m);
	}
}

TEST(a_slice_has_the_bytes_of_its_messages)
{
	struct batch *b = ten();
	struct slice all = batch_all(b), some = { b, 13, 15 };
	uint32_t body = batch_body_bytes(b, 13);

	assert_int_equal(slice_count(&all), 10);
	assert_int_equal(slice_count(&some), 3);
	assert_int_equal(slice_body_bytes(&some), 3 * body);
	assert_int_equal(slice_bytes(&some), 3 * (body + FRAME_HEAD_BYTES));
	assert_int_equal(slice_bytes(&all), b->items[10].at);
	batch_release(b);
	batch_release(NULL);
}

/* Other threads may be sending the original, so it must not change. */
TEST(a_copy_has_marks_of_its_own)
{
	struct batch *b = ten(), *copy;

	for (uint64_t first = 11; first <= 20; first++)
		for (uint64_t last = first; last <= 20; last++) {
			struct slice v = { b, first, last };

			copy = slice_copy(&v, FRAME_RECOVERY, 9);
			assert_non_null(copy);
			check_batch(copy, first, last, FRAME_RECOVERY, 9);
			batch_release(copy);
			copy = slice_copy(&v, 0, 3);
			check_batch(copy, first, last, 0, 3);
			assert_int_equal(copy == b, slice_count(&v) == 10);
			batch_release(copy);
		}
	check_batch(b, 11, 20, 0, 3);
	assert_int_equal(atomic_load(&b->refs), 1);
	batch_release(b);
}

TEST(a_small_slice_does_not_keep_a_large_batch)
{
	struct batch *b = ten();

	for (uint64_t last = 11; last <= 20; last++) {
		struct slice v = { b, 11, last };
		struct batch *kept = slice_keep(&v);

		assert_non_null(kept);
		assert_int_equal(kept == b, last >= 15);
		check_batch(kept, 11, kept == b ? 20 : last, 0, 3);
		batch_release(kept);
	}
	batch_release(b);
}

TEST(without_memory_there_is_no_copy_and_nothing_is_held)
{
	struct batch *b = ten();
	struct slice all = batch_all(b), one = { b, 12, 12 };

	scarce_after(0, true);
	assert_null(slice_copy(&all, FRAME_RECOVERY, 3));
	assert_null(slice_keep(&one));
	assert_int_equal(scarce_end(), 2);
	assert_int_equal(atomic_load(&b->refs), 1);
	batch_release(b);
}

static void *hold_and_release(void *b)
{
	for (int i = 0; i < 20000; i++)
		batch_release(batch_hold(b));
	batch_release(b);
	return NULL;
}

TEST(lives_until_the_last_of_several_threads_releases_it)
{
	struct batch *b = ten();
	pthread_t t[2];

	EACH_ROW (i, t)
		assert_int_equal(pthread_create(&t[i], NULL, hold_and_release,
						batch_hold(b)),
				 0);
	for (size_t i = 0; i < COUNT_OF(t); i++)
		pthread_join(t[i], NULL);
	assert_int_equal(atomic_load(&b->refs), 1);
	check_batch(b, 11, 20, 0, 3); /* ASan detects a use after free */
	batch_release(b);
}
