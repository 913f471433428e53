#include "scarce.h"
#include "test.h"

#include "base/rng.h"
#include "core/tables/ranges.h"

#define NUMBERS 6000

/* --- against an array of all numbers ------------------------------------- */

struct model {
	struct ranges r;
	bool has[NUMBERS + 20]; /* whatever is looked at */
};

/* The first stretch within from .. to that is in the set, or that is not. */
static bool stretch(const struct model *m, bool in, uint64_t from, uint64_t to,
		    struct span *s)
{
	while (from <= to && m->has[from] != in)
		from++;
	*s = (struct span){ from, from };
	while (s->last < to && m->has[s->last + 1] == in)
		s->last++;
	return from <= to;
}

static void check_span(bool expected, const struct span *a, bool found,
		       const struct span *b)
{
	assert_int_equal(found, expected);
	if (!found)
		return;
	assert_int_equal(b->first, a->first);
	assert_int_equal(b->last, a->last);
}

static void check_around(const struct model *m, uint64_t from, uint64_t to)
{
	struct span a, b;
	bool some;

	some = stretch(m, false, from, to, &a);
	check_span(some, &a, ranges_gap(&m->r, from, to, &b), &b);
	some = stretch(m, true, from, to, &a);
	check_span(some, &a, ranges_overlap(&m->r, from, to, &b), &b);
	assert_int_equal(ranges_has(&m->r, from), m->has[from]);
	some = stretch(m, true, from, NUMBERS + 1, &a);
	while (m->has[from] && m->has[a.first - 1])
		a.first--;
	check_span(m->has[from], &a, ranges_span(&m->r, from, &b), &b);
}

static size_t count_spans(const struct model *m)
{
	size_t n = 0;

	for (size_t i = 1; i < NUMBERS + 2; i++)
		n += m->has[i] && !m->has[i - 1];
	return n;
}

/* One interval too many closes the oldest hole: returns its width. */
static uint64_t add(struct model *m, uint64_t first, uint64_t last)
{
	struct span closed, low, hole = { 0 };

	assert_int_equal(ranges_add(&m->r, first, last, &closed), ERR_OK);
	memset(m->has + first, true, last - first + 1);
	if (count_spans(m) > RANGES_SPANS_MAX) {
		stretch(m, true, 1, NUMBERS, &low);
		stretch(m, false, low.last + 1, NUMBERS, &hole);
		memset(m->has + hole.first, true, hole.last - hole.first + 1);
	}
	check_span(hole.first != 0, &hole, closed.first != 0, &closed);
	assert_int_equal(m->r.n, count_spans(m));
	return hole.first != 0 ? hole.last - hole.first + 1 : 0;
}

/* Numbers below 300 join all the time; those below 6000 hit the limit. */
TEST(random_use_agrees_with_a_naive_model)
{
	static const unsigned tops[] = { 300, 2000, NUMBERS };

	for (size_t k = 0; k < COUNT_OF(tops); k++) {
		struct model *m = calloc(1, sizeof *m);
		uint64_t closed = 0;
		struct rng rng;

		assert_non_null(m);
		rng_init(&rng, 100 + k);
		for (unsigned i = 0; i < 3000; i++) {
			uint64_t seq = 1 + rng_below(&rng, tops[k]);
			uint64_t width = rng_below(&rng, 20);

			if (tops[k] == NUMBERS) {
				closed += add(m, seq, seq);
			} else if (i % 3 == 0) {
				assert_int_equal(
					ranges_remove(&m->r, seq, seq + width),
					ERR_OK);
				memset(m->has + seq, false, width + 1);
			} else {
				closed += add(m, seq,
					      seq + (width < 18 ? 0 : width));
			}
			seq = 1 + rng_below(&rng, tops[k]);
			check_around(m, seq, seq + rng_below(&rng, 20) / 2);
		}
		assert_int_equal(closed > 0, tops[k] == NUMBERS);
		ranges_free(&m->r);
		free(m);
	}
}

/* --- what the model leaves out ------------------------------------------- */

TEST(the_largest_numbers_work)
{
	const uint64_t top = (UINT64_C(1) << 53) - 1;
	struct ranges r = { 0 };

	assert_int_equal(ranges_newest(&r), 0);
	assert_int_equal(ranges_add(&r, top, top, NULL), ERR_OK);
	assert_int_equal(ranges_add(&r, 1, 1, NULL), ERR_OK);
	assert_int_equal(ranges_add(&r, top - 1, top - 1, NULL), ERR_OK);
	assert_int_equal(r.n, 2);
	assert_int_equal(ranges_newest(&r), top);
	assert_false(ranges_has(&r, top - 2));
	ranges_forget_first(&r);
	assert_false(ranges_has(&r, 1));
	assert_true(ranges_has(&r, top - 1));
	ranges_free(&r);
}

/* Whoever does not want to know which hole was closed says NULL. */
TEST(the_oldest_hole_is_closed_though_nobody_asks_which)
{
	struct ranges r = { 0 };

	for (uint64_t i = 0; i <= RANGES_SPANS_MAX; i++)
		assert_int_equal(ranges_add(&r, 1 + 2 * i, 1 + 2 * i, NULL),
				 ERR_OK);
	assert_int_equal(r.n, RANGES_SPANS_MAX);
	assert_true(ranges_has(&r, 2));
	assert_false(ranges_has(&r, 4));
	ranges_free(&r);
}

TEST(without_memory_a_set_stays_as_it_was)
{
	struct ranges r = { 0 };

	scarce_after(0, true);
	assert_int_equal(ranges_add(&r, 5, 9, NULL), ERR_NOMEM);
	assert_int_equal(scarce_end(), 1);
	assert_int_equal(r.n, 0);
	assert_int_equal(ranges_add(&r, 5, 9, NULL), ERR_OK);
	/* A hole in the middle needs a second interval; its ends do not. */
	scarce_after(0, true);
	assert_int_equal(ranges_remove(&r, 7, 7), ERR_NOMEM);
	assert_true(ranges_has(&r, 7));
	assert_int_equal(ranges_remove(&r, 5, 5), ERR_OK);
	assert_int_equal(ranges_remove(&r, 9, 9), ERR_OK);
	assert_int_equal(scarce_end(), 1);
	assert_int_equal(ranges_remove(&r, 7, 7), ERR_OK);
	assert_int_equal(r.n, 2);
	ranges_free(&r);
}
