/* The set of recent hashes, alone and in a node. */
#include "story.h"

#include "core/gossip/store/dedup.h"

/* Returns distinct hashes, of which many share a bucket and one of the halves.
 */
static struct hash128 numbered(uint64_t n)
{
	return (struct hash128){ n % 3 + (n % 5 << 32), n / 15 };
}

static void add(struct dedup *d, uint64_t n)
{
	struct hash128 h = numbered(n);

	dedup_add(d, &h, 1);
}

static bool has(const struct dedup *d, uint64_t n)
{
	struct hash128 h = numbered(n);

	return dedup_cut(d, &(struct slice){ NULL, 1, 1 }, &h);
}

TEST(the_set_grows_as_it_fills_and_holds_exactly_the_latest_hashes)
{
	struct dedup d;

	dedup_init(&d, 1);
	assert_null(d.ring);
	for (uint64_t n = 1; n <= UINT64_C(3) * DEDUP_MAX; n++) {
		uint64_t oldest = n > DEDUP_MAX ? n - DEDUP_MAX + 1 : 1;

		assert_false(has(&d, n));
		add(&d, n);
		assert_true(has(&d, n));
		assert_true(has(&d, oldest));
		assert_false(has(&d, oldest - 1));
		assert_compare(d.capacity, <=, 2 * n + 8);
		assert_compare(d.capacity, <=, DEDUP_MAX);
	}
	dedup_clear(&d);
}

TEST(without_memory_the_set_stays_small_and_grows_later)
{
	struct dedup d;

	dedup_init(&d, 1);
	add(&d, 1);
	scarce_after(0, true);
	for (uint64_t n = 2; n <= 20; n++)
		add(&d, n);
	assert_compare(scarce_end(), >, 0);
	for (uint64_t n = 21; n <= 40; n++)
		add(&d, n);
	for (uint64_t n = 1; n <= 40; n++)
		assert_int_equal(has(&d, n), n > 12);
	dedup_clear(&d);
}

TEST(the_set_works_after_four_billion_messages)
{
	struct dedup d;

	dedup_init(&d, 1);
	for (uint64_t n = 0; n < DEDUP_MAX; n++)
		add(&d, n);
	d.newest = UINT32_MAX - 2;
	for (uint64_t n = DEDUP_MAX; n < DEDUP_MAX + 5; n++) {
		add(&d, n);
		assert_true(has(&d, n));
	}
	dedup_clear(&d);
}

TEST(a_hash_depends_on_the_secret)
{
	struct identity run = other_run(1);
	struct slice v = batch_all(batch_of(&run, 1, 1, "text"));
	struct hash128 hashes[2];
	struct dedup d;

	for (unsigned i = 0; i < 2; i++) {
		dedup_init(&d, i);
		dedup_hash(&d, &v, &hashes[i]);
	}
	assert_memory_not_equal(&hashes[0], &hashes[1], sizeof hashes[0]);
	batch_release(v.batch);
}

TEST(the_duplicates_inside_a_batch_are_reported)
{
	struct fixture *f = fixture_with_links(2);
	struct identity run = other_run(1);
	struct slice v = batch_all(batch_of(&run, 1, 6, "text"));

	hear_slice(f, 0, (struct slice){ v.batch, 3, 4 }, 0, 0);
	hear_slice(f, 1, v, 0, 0);
	assert_int_equal(effect_one(f, EF_DUPLICATE)->duplicate.first, 3);
	assert_int_equal(effect_one(f, EF_DUPLICATE)->duplicate.last, 4);
	batch_release(v.batch);
	play_all(f, "count delivered 6");
}

TEST(a_copy_that_has_left_the_set_is_dropped_by_its_seq)
{
	struct fixture *f = fixture_with_links(2);
	struct identity run = other_run(1);

	for (uint64_t seq = 1; seq <= DEDUP_MAX + 1; seq++)
		assert_true(hear_new(f, 0, &run, seq));
	assert_false(hear_new(f, 1, &run, 1));
	assert_int_equal(effect_count(f, EF_DUPLICATE), 1);
	fixture_free(f);
}

/* In a story, a message has the same body with and without a signature. */
STORY(a_refused_message_is_accepted_later, 2,
      "0 sends a1 byA; 0 sends a2 refused; 1 sends a2 byA; count delivered 2");

STORY(a_forgotten_message_is_accepted_again, 2,
      "0 sends a1-2; 1 sends a3 byA; 1 sends a1-2 byA; count delivered 5");
