#include "scarce.h"
#include "test.h"

#include "base/rng.h"
#include "core/gossip/store/origins.h"

static struct identity id_of(unsigned number)
{
	struct identity id = { .incarnation = 1000 + number % 3 };

	id.addr.family = ADDR_V4;
	id.addr.port = (uint16_t)(1 + number / 3);
	return id;
}

static struct origin *add(struct origins *o, unsigned number)
{
	struct identity id = id_of(number);
	struct origin *r = origins_add(o, &id);

	assert_non_null(r);
	return r;
}

static struct origin *find(struct origins *o, unsigned number)
{
	struct identity id = id_of(number);

	return origins_find(o, &id);
}

/* An identity has four bytes of padding that nobody sets. */
TEST(bytes_of_padding_do_not_matter)
{
	struct identity dirty;
	struct origins o;
	struct origin *r;

	origins_init(&o, 10, 42);
	r = add(&o, 4);
	memset(&dirty, 0xee, sizeof dirty);
	dirty.incarnation = r->id.incarnation;
	dirty.addr = r->id.addr;
	add(&o, 5); /* the same address */
	assert_ptr_equal(origins_find(&o, &dirty), r);
	origins_free(&o);
}

TEST(a_pinned_run_never_has_to_go)
{
	struct origins o;

	origins_init(&o, 2, 42);
	add(&o, 0)->pinned = true;
	add(&o, 1);
	assert_ptr_equal(origins_surplus(&o), find(&o, 1));
	origins_remove(&o, find(&o, 1));
	o.max = 1;
	assert_null(origins_surplus(&o)); /* rather one more than none */
	origins_free(&o);
}

/* Only of too many the longest idle one has to go. */
TEST(random_use_agrees_with_a_naive_model)
{
	enum { IDS = 60, MAX = 20 };
	uint64_t used[IDS] = { 0 }, clock = 0, number = 0;
	struct origins o;
	struct rng rng;

	rng_init(&rng, 12);
	origins_init(&o, MAX, 42);
	for (unsigned i = 0; i < 20000; i++) {
		unsigned k = (unsigned)rng_below(&rng, IDS), idle = IDS;
		struct origin *r = find(&o, k), *gone;
		size_t known = 0;

		assert_int_equal(r != NULL, used[k] != 0);
		for (unsigned j = 0; j < IDS; j++) {
			known += used[j] != 0;
			if (used[j] != 0 &&
			    (idle == IDS || used[j] < used[idle]))
				idle = j;
		}
		assert_int_equal(origins_count(&o), known);
		gone = origins_surplus(&o);
		assert_ptr_equal(gone, known == MAX ? find(&o, idle) : NULL);
		if (r != NULL) {
			origins_touch(&o, r);
		} else {
			if (gone != NULL) {
				origins_remove(&o, gone);
				used[idle] = 0;
			}
			r = add(&o, k);
			assert_true(r->number > number); /* its own */
			number = r->number;
		}
		used[k] = ++clock;
	}
	origins_free(&o);
}

/* The record, uthash's first table and its buckets. */
TEST(without_memory_there_is_no_record)
{
	struct identity id = id_of(1);

	for (long left = 0; left < 3; left++) {
		struct origins o;

		origins_init(&o, 10, 42);
		scarce_after(left, false);
		assert_null(origins_add(&o, &id));
		assert_int_equal(scarce_end(), 1);
		assert_int_equal(origins_count(&o), 0);
		assert_null(find(&o, 1));
		assert_null(origins_surplus(&o));
		add(&o, 1);
		assert_non_null(find(&o, 1));
		origins_free(&o);
	}
}

/* What somebody can find who knows the table but not its secret: identities
 * that the hash of uthash itself puts into one of 1,024 places. */
TEST(crafted_identities_do_not_meet_in_one_place)
{
	struct identity id = id_of(0);
	unsigned longest = 0, made = 0;
	struct origins o;

	origins_init(&o, 10000, 42);
	while (made < 4000) {
		unsigned hash;

		id.incarnation++;
		HASH_JEN(&id, IDENTITY_BYTES, hash);
		if ((hash & 1023) != 0)
			continue;
		assert_non_null(origins_add(&o, &id));
		made++;
	}
	for (unsigned i = 0; i < o.table->hh.tbl->num_buckets; i++)
		if (o.table->hh.tbl->buckets[i].count > longest)
			longest = o.table->hh.tbl->buckets[i].count;
	assert_in_range(longest, 1, 40);
	origins_free(&o);
}
