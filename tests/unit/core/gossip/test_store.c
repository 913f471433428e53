#include "scarce.h"
#include "test.h"

#include "base/rng.h"
#include "core/gossip/store/store.h"

static const struct passage nowhere;

#define RUNS 17     /* the heap of runs grows with the last of them */
#define TOGETHER 20 /* messages in a batch, at most */

/* A store, the runs it knows, and nothing of the rest of a node. */
struct desk {
	struct origins origins;
	struct store store;
	struct origin *runs[RUNS];
};

static void open_desk(struct desk *d, uint64_t count_max, uint64_t bytes_max)
{
	origins_init(&d->origins, 100, 42);
	store_init(&d->store, count_max, bytes_max, 42);
	for (unsigned i = 0; i < RUNS; i++) {
		struct identity id = { .incarnation = i + 1 };

		d->runs[i] = origins_add(&d->origins, &id);
		assert_non_null(d->runs[i]);
	}
}

static void close_desk(struct desk *d)
{
	store_free(&d->store);
	origins_free(&d->origins);
}

/* Of bodies of at least 9 bytes, no two of which are the same; so many in each.
 */
static struct batch *batch_of(unsigned run, uint64_t first, uint32_t n,
			      const uint32_t *body_bytes)
{
	struct batch_item items[TOGETHER + 1] = { { 0 } };
	uint8_t bytes[TOGETHER * 160 + 6000] = { 0 };
	struct batch *b;

	for (uint32_t i = 0; i < n; i++) {
		uint8_t *body = bytes + items[i].at + FRAME_HEAD_BYTES;
		uint64_t seq = first + i;

		body[0] = (uint8_t)run;
		memcpy(body + 1, &seq, sizeof seq);
		items[i + 1].at =
			items[i].at + FRAME_HEAD_BYTES + body_bytes[i];
		assert_true(items[i + 1].at <= sizeof bytes);
	}
	b = batch_new(bytes, items, n);
	assert_non_null(b);
	b->run.incarnation = run + 1;
	b->first = first;
	return b;
}

static struct batch *one_of(unsigned run, uint64_t seq, uint32_t body_bytes)
{
	return batch_of(run, seq, 1, &body_bytes);
}

static struct hash id_of(unsigned run, uint64_t seq, uint32_t body_bytes)
{
	struct batch *b = one_of(run, seq, body_bytes);
	struct hash id = batch_id(b, seq);

	batch_release(b);
	return id;
}

static enum err put(struct desk *d, unsigned run, uint64_t seq,
		    uint32_t body_bytes)
{
	struct batch *b = one_of(run, seq, body_bytes);
	struct slice v = batch_all(b);
	enum err e = store_put(&d->store, &v, d->runs[run],
			       &(struct passage){ .hops = (uint8_t)seq });

	batch_release(b); /* the store holds its own */
	return e;
}

static bool has(const struct desk *d, unsigned run, uint64_t seq)
{
	return store_find(d->runs[run], seq) != NULL;
}

/* --- against a naive model ----------------------------------------------- */

struct kept {
	unsigned run;
	uint64_t seq;
	uint32_t body_bytes;
	unsigned slice; /* with which it came */
};

struct model {
	struct desk d;
	struct kept v[200 + TOGETHER]; /* by arrival */
	size_t n;
	uint64_t next[RUNS];
	unsigned slices;
	unsigned sizes; /* so many different ones */
};

static uint64_t model_bytes(const struct model *m, unsigned run)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < m->n; i++)
		if (m->v[i].run == run)
			bytes += m->v[i].body_bytes + STORE_OVERHEAD;
	return bytes;
}

static void model_remove(struct model *m, size_t i)
{
	memmove(&m->v[i], &m->v[i + 1], (--m->n - i) * sizeof m->v[0]);
}

/* Of what came with message i, the oldest: 0 when all has gone from the store,
 * 1 when its beginning has, else 2. */
static int left_of(const struct model *m, size_t i)
{
	size_t last = i;

	while (last + 1 < m->n && m->v[last + 1].slice == m->v[i].slice)
		last++;
	return has(&m->d, m->v[i].run, m->v[i].seq) +
	       has(&m->d, m->v[i].run, m->v[last].seq);
}

/* Where the oldest message of the run that holds most is. Of equally large runs
 * the store may choose any: the one that lost most. */
static size_t model_first_to_go(const struct model *m)
{
	bool seen[RUNS] = { false };
	uint64_t most = 0;
	size_t first = 0;
	int left = 2;

	for (unsigned r = 0; r < RUNS; r++)
		if (model_bytes(m, r) > most)
			most = model_bytes(m, r);
	for (size_t i = 0; i < m->n; i++) {
		unsigned run = m->v[i].run;

		if (!seen[run] && model_bytes(m, run) == most &&
		    left_of(m, i) < left) {
			left = left_of(m, i);
			first = i;
		}
		seen[run] = true;
	}
	assert_int_not_equal(left, 2);
	return first;
}

/* What was put needed that room. */
static void model_make_room(struct model *m, uint64_t count, uint64_t bytes)
{
	const struct store *s = &m->d.store;
	uint64_t held = 0;

	for (unsigned r = 0; r < RUNS; r++)
		held += model_bytes(m, r);
	while (m->n + count > s->count_max || held + bytes > s->bytes_max) {
		size_t at = model_first_to_go(m);

		held -= m->v[at].body_bytes + STORE_OVERHEAD;
		model_remove(m, at);
	}
}

static void model_put(struct model *m, const struct slice *v, unsigned run)
{
	assert_int_equal(
		store_put(&m->d.store, v, m->d.runs[run],
			  &(struct passage){ .hops = (uint8_t)++m->slices }),
		ERR_OK);
	model_make_room(m, slice_count(v), store_size(v));
	for (uint64_t seq = v->first; seq <= v->last; seq++)
		m->v[m->n++] = (struct kept){ run, seq,
					      batch_body_bytes(v->batch, seq),
					      m->slices };
}

static void model_drop_run(struct model *m, unsigned run)
{
	store_drop_run(&m->d.store, m->d.runs[run]);
	for (size_t i = m->n; i-- > 0;)
		if (m->v[i].run == run)
			model_remove(m, i);
}

/* As it came, and in no batch that is many times as large as what is left. */
static void check_kept(struct model *m, const struct kept *k, bool ids)
{
	const struct stored *e = store_find(m->d.runs[k->run], k->seq);
	struct hash id = id_of(k->run, k->seq, k->body_bytes);
	struct slice found;

	assert_non_null(e);
	assert_ptr_equal(e->run, m->d.runs[k->run]);
	assert_int_equal(e->came.hops, (uint8_t)k->slice);
	assert_in_range(k->seq, e->v.first, e->v.last);
	assert_int_equal(batch_body_bytes(e->v.batch, k->seq), k->body_bytes);
	assert_true(slice_bytes(&e->v) >=
		    e->v.batch->items[e->v.batch->n].at / 2);
	if (!ids)
		return;
	assert_true(store_by_id(&m->d.store, &id, &found));
	assert_ptr_equal(found.batch, e->v.batch);
	assert_int_equal(found.first, k->seq);
	assert_int_equal(found.last, k->seq);
}

/* Ids are asked for now and then: some messages have theirs already. */
static void model_check(struct model *m, bool ids)
{
	const struct store *s = &m->d.store;
	uint64_t bytes = 0;

	assert_int_equal(s->count, m->n);
	assert_true(s->entries.fresh <= 201); /* numbers are used again */
	for (size_t i = 0; i < m->n; i++)
		check_kept(m, &m->v[i], ids);
	assert_true(!ids || s->by_id.used == m->n);
	for (unsigned r = 0; r < RUNS; r++) {
		assert_int_equal(m->d.runs[r]->held_bytes, model_bytes(m, r));
		bytes += model_bytes(m, r);
	}
	assert_int_equal(s->bytes, bytes);
}

static void model_put_one(struct model *m, struct rng *r, unsigned run)
{
	uint32_t size = 9 + (uint32_t)rng_below(r, m->sizes);
	struct batch *b = batch_of(run, ++m->next[run], 1, &size);
	struct slice v = batch_all(b);

	model_put(m, &v, run);
	batch_release(b);
}

/* One message makes way for each new one: of two equally large runs the store
 * may choose either, and what follows would depend on it. */
static void try_model(uint64_t count_max, uint64_t bytes_max, unsigned sizes)
{
	struct model m = { .sizes = sizes };
	struct slice none;
	struct rng r;

	rng_init(&r, 77);
	open_desk(&m.d, count_max, bytes_max);
	for (unsigned i = 0; i < 4000; i++) {
		unsigned run = (unsigned)rng_below(&r, RUNS);

		if (rng_below(&r, 15) == 0) {
			struct hash id = id_of(run, m.next[run] + 1, 20);

			model_drop_run(&m, run);
			assert_false(store_by_id(&m.d.store, &id, &none));
		} else {
			model_put_one(&m, &r, run);
			assert_true(m.d.store.bytes <= bytes_max);
		}
		if (i % 16 == 0)
			model_check(&m, i % 64 == 0);
	}
	close_desk(&m.d);
}

TEST(random_use_agrees_with_a_naive_model)
{
	try_model(200, 1 << 20, 120);
	try_model(1000, 200 * (9 + STORE_OVERHEAD), 1);
}

/* A batch comes in two parts, in any order, and a message between them never:
 * as when some of it is known. To the other store each message comes by itself.
 */
static void put_in_both(struct desk *together, struct desk *alone,
			struct rng *r, unsigned run, uint64_t first)
{
	uint32_t sizes[TOGETHER];
	uint64_t cut = first + rng_below(r, TOGETHER);
	struct slice parts[2] = { { .first = first, .last = cut },
				  { .first = cut + 2,
				    .last = first + TOGETHER - 1 } };
	unsigned swap = (unsigned)rng_below(r, 2);
	struct batch *b;

	for (unsigned i = 0; i < TOGETHER; i++)
		sizes[i] = 9 + (uint32_t)rng_below(r, 120);
	b = batch_of(run, first, TOGETHER, sizes);
	for (unsigned i = 0; i < 2; i++) {
		struct slice v = parts[i ^ swap], one;

		if (v.first > v.last)
			continue;
		v.batch = one.batch = b;
		assert_int_equal(store_put(&together->store, &v,
					   together->runs[run], &nowhere),
				 ERR_OK);
		for (one.first = v.first; one.first <= v.last; one.first++) {
			one.last = one.first;
			assert_int_equal(store_put(&alone->store, &one,
						   alone->runs[run], &nowhere),
					 ERR_OK);
		}
	}
	batch_release(b);
}

/* Each run sends `burst` batches in a row. */
static void compare_together_and_alone(unsigned burst, uint64_t count_max)
{
	unsigned sender = 0;
	uint64_t next[RUNS] = { 0 };
	struct desk together, alone;
	struct rng r;

	rng_init(&r, 78);
	open_desk(&together, count_max, count_max * 152);
	open_desk(&alone, count_max, count_max * 152);
	for (unsigned i = 0; i < 2000; i++) {
		unsigned run = (unsigned)rng_below(&r, RUNS);

		if (i % burst == 0)
			sender = run;
		put_in_both(&together, &alone, &r, sender, next[sender] + 1);
		next[sender] += TOGETHER;
		assert_int_equal(together.store.count, alone.store.count);
		assert_int_equal(together.store.bytes, alone.store.bytes);
		for (run = 0; run < RUNS && i % 16 == 0; run++)
			for (uint64_t seq = 1; seq <= next[run]; seq++)
				assert_int_equal(has(&together, run, seq),
						 has(&alone, run, seq));
	}
	close_desk(&together);
	close_desk(&alone);
}

TEST(what_makes_way_does_not_depend_on_how_many_come_together)
{
	compare_together_and_alone(1, 200);
	compare_together_and_alone(12, 1000);
	compare_together_and_alone(60, 1000);
}

/* --- limits -------------------------------------------------------------- */

static void put_many(struct desk *d, unsigned run, unsigned n)
{
	for (uint64_t seq = 1; seq <= n; seq++)
		assert_int_equal(put(d, run, seq, 72), ERR_OK);
}

TEST(a_burst_of_half_a_store_evicts_the_oldest_messages)
{
	for (int by_bytes = 0; by_bytes < 2; by_bytes++) {
		struct desk d;

		open_desk(&d, by_bytes ? 999 : 160, by_bytes ? 32000 : 999999);
		for (unsigned run = 0; run < 16; run++)
			put_many(&d, run, 10);
		put_many(&d, 16, 80);
		assert_true(has(&d, 16, 1) && has(&d, 8, 10) && !has(&d, 6, 10));
		close_desk(&d);
	}
}

TEST(a_flood_spares_a_quiet_run)
{
	struct desk d;

	open_desk(&d, 100, 999999);
	for (unsigned run = 0; run < 10; run++)
		put_many(&d, run, 10);
	put_many(&d, 10, 5);
	put_many(&d, 11, 1000);
	assert_true(has(&d, 10, 1) && has(&d, 11, 951));
	close_desk(&d);
}

TEST(successive_floods_evict_each_other_before_a_quiet_run)
{
	struct desk d;

	open_desk(&d, 320, 999999);
	put_many(&d, 0, 5);
	for (unsigned run = 1; run <= 7; run++) {
		put_many(&d, run, 400);
		assert_true(has(&d, 0, 1) && has(&d, run, 241));
	}
	close_desk(&d);
}

TEST(a_burst_passes_over_queued_messages_until_they_are_acknowledged)
{
	struct desk d;

	open_desk(&d, 100, 999999);
	d.store.guards = d.runs[0]->own = true;
	put_many(&d, 0, 3);
	store_acknowledge(&d.store, d.runs[0], 3);
	store_requeue(&d.store, d.runs[0], 1);
	store_requeue(&d.store, d.runs[0], 2); /* acknowledges nothing */
	assert_int_equal(d.store.unacked, 2);
	for (unsigned run = 1; run <= 10; run++)
		put_many(&d, run, 10);
	put_many(&d, 11, 40);
	assert_true(has(&d, 11, 1) && !has(&d, 0, 1) && has(&d, 0, 2));
	store_acknowledge(&d.store, d.runs[0], 2);
	put_many(&d, 12, 2);
	assert_true(has(&d, 11, 1) && !has(&d, 0, 2) && has(&d, 0, 3));
	close_desk(&d);
}

/* Whatever their size, and whatever another run holds. */
TEST(of_runs_of_one_message_the_oldest_goes)
{
	struct desk d;

	open_desk(&d, 10, 1 << 20);
	for (unsigned run = 0; run < 15; run++) {
		assert_int_equal(put(&d, run, 1, 100 - run), ERR_OK);
		assert_int_equal(d.store.count, run < 10 ? run + 1 : 10);
	}
	for (unsigned run = 0; run < 15; run++)
		assert_int_equal(has(&d, run, 1), run >= 5);
	/* The newest of all is the only one that is large. */
	assert_int_equal(put(&d, 15, 1, 5000), ERR_OK);
	assert_int_equal(put(&d, 14, 2, 50), ERR_OK);
	assert_true(has(&d, 15, 1));
	assert_false(has(&d, 6, 1));
	close_desk(&d);
}

TEST(one_message_that_fits_nowhere_evicts_nobody)
{
	struct desk d;

	open_desk(&d, 10, 1000);
	assert_int_equal(put(&d, 0, 1, 100), ERR_OK);
	assert_int_equal(put(&d, 1, 1, 1001 - STORE_OVERHEAD), ERR_TOO_LONG);
	assert_true(has(&d, 0, 1));
	assert_int_equal(put(&d, 1, 1, 1000 - STORE_OVERHEAD), ERR_OK);
	assert_false(has(&d, 0, 1)); /* it takes the whole store */
	close_desk(&d);
	open_desk(&d, 0, 1000);
	assert_int_equal(put(&d, 1, 1, 10), ERR_TOO_LONG);
	close_desk(&d);
}

TEST(batches_are_held_once_and_released)
{
	struct batch *b = one_of(0, 1, 10);
	struct slice v = batch_all(b);
	struct desk d;

	open_desk(&d, 1, 100000);
	assert_int_equal(store_put(&d.store, &v, d.runs[0], &nowhere), ERR_OK);
	assert_int_equal(atomic_load(&b->refs), 2);
	assert_int_equal(put(&d, 1, 1, 10), ERR_OK);
	assert_int_equal(atomic_load(&b->refs), 1);
	batch_release(b);
	close_desk(&d);
}

/* What fits, from the first message on: as many as count and bytes allow. */
TEST(says_how_many_of_a_slice_fit)
{
	static const uint32_t sizes[] = { 72, 172, 272, 372 };
	static const struct {
		uint64_t count_max, bytes_max, fit;
	} cases[] = { { 4, 1400, 4 }, { 4, 1399, 3 }, { 2, 1400, 2 },
		      { 9, 200, 1 },  { 9, 199, 0 },  { 0, 1400, 0 } };
	struct batch *b = batch_of(1, 7, COUNT_OF(sizes), sizes);
	struct slice v = batch_all(b);

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		struct desk d;

		open_desk(&d, cases[i].count_max, cases[i].bytes_max);
		assert_int_equal(store_fits(&d.store, &v), cases[i].fit);
		assert_int_equal(store_put(&d.store, &v, d.runs[1], &nowhere),
				 cases[i].fit == 4 ? ERR_OK : ERR_TOO_LONG);
		close_desk(&d);
	}
	batch_release(b);
}

/* What is held of a run in a thousand pieces is noted for the newest of them;
 * nothing is noted that is not there. */
TEST(a_run_in_many_pieces_never_claims_what_it_has_not)
{
	struct desk d;

	open_desk(&d, 5000, 10000000);
	for (uint64_t i = 0; i < RANGES_SPANS_MAX + 10; i++)
		assert_int_equal(put(&d, 1, 2 * i + 1, 10), ERR_OK);
	for (uint64_t i = 0; i < RANGES_SPANS_MAX + 10; i++) {
		assert_true(has(&d, 1, 2 * i + 1));
		assert_false(ranges_has(&d.runs[1]->held, 2 * i + 2));
		assert_int_equal(ranges_has(&d.runs[1]->held, 2 * i + 1),
				 i >= 10);
	}
	close_desk(&d);
}

/* --- the beginning of an id ---------------------------------------------- */

TEST(the_beginning_of_an_id_finds_one_or_tells_of_several)
{
	enum { COUNT = 40 }; /* more than there are first digits */
	char hex[COUNT][HASH_HEX + 1], found[HASH_HEX + 1];
	struct hash id;
	struct slice v;
	bool several = true;
	struct desk d;

	open_desk(&d, 100, 100000);
	assert_false(store_by_prefix(&d.store, "0", 1, &v, &id, &several));
	assert_false(several);
	for (unsigned i = 0; i < COUNT; i++) {
		id = id_of(0, i + 1, 10);
		hash_format(&id, hex[i]);
		assert_int_equal(put(&d, 0, i + 1, 10), ERR_OK);
	}
	for (unsigned i = 0; i < COUNT; i++)
		for (size_t digits = 1; digits <= HASH_HEX; digits++) {
			unsigned like = 0;

			for (unsigned k = 0; k < COUNT; k++)
				like += memcmp(hex[i], hex[k], digits) == 0;
			assert_true(store_by_prefix(&d.store, hex[i], digits,
						    &v, &id, &several));
			assert_int_equal(several, like > 1);
			hash_format(&id, found);
			assert_memory_equal(found, hex[i], digits);
		}
	assert_false(store_by_prefix(&d.store, hex[6], HASH_HEX + 1, &v, &id,
				     &several));
	/* A freed slot is no match for the empty beginning either. */
	store_drop_run(&d.store, d.runs[0]);
	assert_false(store_by_prefix(&d.store, "", 0, &v, &id, &several));
	close_desk(&d);
}

/* --- memory runs out ----------------------------------------------------- */

/* Each allocation that it takes fails in turn. */
TEST(no_memory_for_ids_finds_nothing_now_and_all_later)
{
	static const uint32_t sizes[TOGETHER] = { 20, 20, 20, 20, 20, 20, 20,
						  20, 20, 20, 20, 20, 20, 20,
						  20, 20, 20, 20, 20, 20 };
	struct batch *b = batch_of(0, 1, TOGETHER, sizes);
	struct slice all = batch_all(b), v;
	struct hash id = id_of(0, TOGETHER, 20);
	bool failed = true, several;
	long left = 0;

	for (; failed; left++) {
		struct desk d;

		open_desk(&d, 50, 100000);
		assert_int_equal(store_put(&d.store, &all, d.runs[0], &nowhere),
				 ERR_OK);
		assert_int_equal(put(&d, 1, 1, 20), ERR_OK);
		scarce_after(left, true);
		failed = !store_by_id(&d.store, &id, &v);
		assert_int_equal(
			store_by_prefix(&d.store, "", 0, &v, &id, &several),
			!failed);
		assert_int_equal(scarce_end() > 0, failed);
		id = id_of(0, TOGETHER, 20);
		assert_true(store_by_id(&d.store, &id, &v));
		assert_int_equal(v.first, TOGETHER);
		close_desk(&d);
	}
	assert_true(left > 3);
	batch_release(b);
}

/* Three messages come when `before` others of so many runs are there, and one
 * allocation fails: nothing of them is there, all else is, and the next try
 * succeeds. False: none failed. */
static bool put_without_memory(unsigned before, unsigned runs, bool ids,
			       long left)
{
	static const uint32_t sizes[] = { 10, 10, 10 };
	const unsigned run = RUNS - 1;
	struct batch *b = batch_of(run, 1, 3, sizes);
	struct slice v = batch_all(b), found;
	struct hash id = id_of(0, 1, 10);
	struct desk d;
	bool failed;
	enum err e;

	open_desk(&d, 1000, 1000000);
	for (unsigned i = 0; i < before; i++)
		assert_int_equal(put(&d, i % runs, 2 * i + 1, 10), ERR_OK);
	assert_int_equal(ids, ids && store_by_id(&d.store, &id, &found));
	scarce_after(left, false);
	e = store_put(&d.store, &v, d.runs[run], &nowhere);
	failed = scarce_end() > 0;
	assert_int_equal(e, failed ? ERR_NOMEM : ERR_OK);
	assert_int_equal(atomic_load(&b->refs), failed ? 1 : 2);
	assert_int_equal(d.store.count, before + (failed ? 0 : 3));
	assert_int_equal(d.runs[run]->held.n, !failed);
	for (unsigned seq = 1; seq <= 3; seq++)
		assert_int_equal(has(&d, run, seq), !failed);
	for (unsigned i = 0; i < before; i++)
		assert_true(has(&d, i % runs, 2 * i + 1));
	assert_true(!failed ||
		    store_put(&d.store, &v, d.runs[run], &nowhere) == ERR_OK);
	assert_true(has(&d, run, 1) && has(&d, run, 3));
	batch_release(b);
	close_desk(&d);
	return failed;
}

TEST(without_memory_a_message_is_not_kept_and_the_others_are)
{
	static const struct {
		unsigned before, runs;
		bool ids; /* were asked for, so it keeps them */
	} ways[] = { { 0, 1, false },
		     { 64, 1, false },
		     { 64, 1, true },
		     { 65, 1, true },
		     { 16, 16, false } };
	unsigned failures = 0;

	for (size_t i = 0; i < COUNT_OF(ways); i++)
		for (long left = 0; put_without_memory(
			     ways[i].before, ways[i].runs, ways[i].ids, left);
		     left++)
			failures++;
	assert_true(failures >= 13);
}
