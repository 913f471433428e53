#include "scarce.h"
#include "test.h"

#include "base/rng.h"
#include "core/tables/index.h"

#define ENTRIES 3000

/* An index, and the naive model of it: which hash each slot was put under; 0:
 * it was not. */
struct pair {
	struct index ix;
	uint64_t hash[ENTRIES];
	size_t used;
};

static bool always(const void *ctx, uint32_t slot)
{
	(void)ctx;
	(void)slot;
	return true;
}

static bool is_slot(const void *ctx, uint32_t slot)
{
	return *(const uint32_t *)ctx == slot;
}

static enum err put(struct pair *p, uint32_t slot, uint64_t hash)
{
	enum err e = index_put(&p->ix, hash, slot);

	if (e == ERR_OK) {
		p->hash[slot] = hash;
		p->used++;
	}
	return e;
}

static void take(struct pair *p, uint32_t slot)
{
	index_remove(&p->ix, p->hash[slot], slot);
	p->hash[slot] = 0;
	p->used--;
}

static void check(const struct pair *p)
{
	assert_int_equal(p->ix.used, p->used);
	assert_int_equal(index_find(&p->ix, 12345, always, NULL), INDEX_NONE);
	for (uint32_t i = 0; i < ENTRIES; i++)
		if (p->hash[i] != 0)
			assert_int_equal(
				index_find(&p->ix, p->hash[i], is_slot, &i), i);
}

TEST(an_empty_index_finds_nothing)
{
	struct pair p = { .used = 0 };

	check(&p);
	assert_int_equal(put(&p, 0, 77), ERR_OK);
	take(&p, 0);
	check(&p);
	assert_int_equal(index_find(&p.ix, 77, always, NULL), INDEX_NONE);
	index_free(&p.ix);
}

/* Few different homes make long runs of full cells, and those near the last
 * cell wrap around: what shifting back must get right. Some hashes are equal,
 * and told apart by their owner. */
TEST(random_puts_and_removals_agree_with_a_naive_model)
{
	static const uint64_t masks[] = { 0x3f, 0xff, UINT32_MAX };

	for (size_t k = 0; k < COUNT_OF(masks); k++) {
		struct pair p = { .used = 0 };
		struct rng r;

		rng_init(&r, k);
		for (unsigned i = 0; i < 20000; i++) {
			uint32_t slot = (uint32_t)rng_below(&r, 180);
			uint64_t hash = rng_u64(&r) & masks[k];

			if (p.hash[slot] != 0)
				take(&p, slot);
			else /* homes from the end of the table, too */
				put(&p, slot, (hash + 230) | 256);
			if (i % 64 == 0)
				check(&p);
		}
		check(&p);
		index_free(&p.ix);
	}
}

/* Until everything has moved, what is looked for, and removed, may be in
 * either table. */
TEST(growing_is_done_by_and_by)
{
	struct pair p = { .used = 0 };
	struct rng r;
	uint32_t n = 0;
	unsigned calls = 0;
	size_t cells;

	rng_init(&r, 5);
	while (n < 1025) { /* 2048 cells are half full */
		put(&p, n++, rng_u64(&r) | 1);
		assert_true(p.ix.used * 2 <= p.ix.now.mask + 1);
	}
	assert_non_null(p.ix.old.cells);
	cells = p.ix.old.mask + 1;
	for (; p.ix.old.cells != NULL; calls++) {
		size_t before = p.ix.moved;

		if (calls % 3 == 0)
			put(&p, n++, rng_u64(&r) | 1);
		else
			take(&p, calls);
		assert_true(p.ix.old.cells == NULL || p.ix.moved <= before + 8);
		check(&p);
	}
	assert_in_range(calls, cells / 8 - 1, cells / 8);
	index_free(&p.ix);
}

/* It ends well in the middle of growing, too. */
TEST(without_memory_an_index_keeps_what_it_has)
{
	struct pair p = { .used = 0 };
	uint32_t n = 1;

	scarce_after(0, true);
	assert_int_equal(put(&p, 0, 1), ERR_NOMEM);
	assert_int_equal(scarce_end(), 1);
	assert_int_equal(put(&p, 0, 99), ERR_OK);
	scarce_after(0, true);
	while (put(&p, n, 1000 * n) == ERR_OK)
		n++;
	check(&p);
	scarce_end();
	assert_int_equal(put(&p, n, 7), ERR_OK);
	check(&p);
	assert_non_null(p.ix.old.cells);
	index_free(&p.ix);
	assert_int_equal(index_find(&p.ix, 99, always, NULL), INDEX_NONE);
}
