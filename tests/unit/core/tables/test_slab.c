#include "scarce.h"
#include "test.h"

#include "base/rng.h"
#include "core/tables/slab.h"

#define ITEMS 5000

struct item {
	uint64_t a;
	uint32_t b[3];
};

/* Each is zeroed, its own, and stays where it is; as many are made as there
 * ever were at once, and no more. */
TEST(what_was_given_back_comes_again)
{
	struct slab s = slab_of(sizeof(struct item));
	struct item *taken[ITEMS] = { NULL };
	uint32_t most = 0, count = 0;
	struct rng rng;

	rng_init(&rng, 1);
	for (int i = 0; i < 100000; i++) {
		uint32_t n = (uint32_t)rng_below(&rng, ITEMS);

		if (taken[n] != NULL) {
			assert_ptr_equal(slab_at(&s, n), taken[n]);
			assert_int_equal(taken[n]->a, n);
			memset(taken[n], 0xff, sizeof(struct item));
			slab_give(&s, n);
			taken[n] = NULL;
			count--;
		} else if (count < ITEMS / 2) {
			n = slab_take(&s);
			assert_true(n < ITEMS && taken[n] == NULL);
			taken[n] = slab_at(&s, n);
			assert_int_equal(taken[n]->a, 0);
			assert_int_equal(taken[n]->b[2], 0);
			taken[n]->a = n;
			most = ++count > most ? count : most;
		}
	}
	assert_int_equal(s.fresh, most);
	slab_free(&s);
}

TEST(without_memory_nothing_is_lost)
{
	struct slab s = slab_of(sizeof(struct item));
	unsigned failures = 0;

	for (uint32_t i = 0; i < ITEMS; i++) {
		uint32_t n;

		for (long left = 0;; left++) {
			scarce_after(left, false);
			n = slab_take(&s);
			if (scarce_end() == 0)
				break;
			assert_int_equal(n, SLAB_NONE);
			failures++;
		}
		assert_int_equal(n, i);
	}
	assert_true(failures > ITEMS / 1024);
	slab_free(&s);
}
