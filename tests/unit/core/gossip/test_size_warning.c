/* A neighbor that fetches history is warned of larger messages, and then
 * requests fewer of them ahead (R10). */
#include "ages_fixture.h"

static struct fixture *after(const char *story)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.store_bytes = 4 << 20;
	f->config.gossip.keeps_all = true;
	start_with_ages(f);
	f->node->g.links[0].asked_history = true; /* no small first window */
	play(f, "size 10; %s", story);
	return f;
}

static void ask_for(struct fixture *f, const struct range *v, size_t n,
		    bool graft)
{
	struct msg_get_data m = { .ranges = { v, n }, .graft = graft };

	hear(f, 1, &(struct message){ .type = MSG_GET_DATA, .get_data = m });
}

/* Returns the nth warning of the last step that precedes all messages. */
static const struct msg_have *warning(const struct fixture *f, unsigned nth)
{
	for (size_t i = 0; i < f->fx.n && f->fx.v[i].kind != EF_SEND; i++) {
		const struct effect *e = &f->fx.v[i];

		if (e->kind != EF_SAY || e->say.type != MSG_HAVE ||
		    e->say.have.size == 0 || nth-- > 0)
			continue;
		assert_int_equal(e->links, link_bit(1));
		return &e->say.have;
	}
	return NULL;
}

TEST(warning_names_the_large_blocks_within_reach)
{
	static const struct {
		const char *story;
		uint64_t first, last, kb; /* of the warning for a100-120 */
	} rows[] = {
		{ "0 sends a1-300", 0, 0, 0 },
		{ "size 700; 0 sends a1-300", 0, 0, 0 },
		{ "size 2000; 0 sends a1-227", 100, 227, 2 },
		{ "size 2000; 0 sends a90-199 together", 90, 199, 2 },
		{ "size 9000; 0 sends a1-99 b100-163 together", 0, 0, 0 },
		{ "size 9000; 0 sends a4216-4299 together", 4216, 4299, 9 },
		{ "size 9000; 0 sends a4217-4299 together", 0, 0, 0 },
		{ "size 60000; 0 sends a100", 0, 0, 0 },
		{ "size 32000; 0 sends a100-109", 100, 109, 5 },
		{ "0 sends a100-163 a228-400; size 9000; 0 sends a164-227", 164,
		  227, 9 },
	};
	struct range v = { other_run(1), 100, 120 };

	EACH_ROW (i, rows) {
		struct fixture *f = after(rows[i].story);
		const struct msg_have *m;

		ask_for(f, &v, 1, false);
		m = warning(f, 0);
		assert_int_equal(m != NULL ? m->size / 1000 : 0, rows[i].kb);
		if (m != NULL)
			check_only(&m->ranges, &v.run, rows[i].first,
				   rows[i].last);
		fixture_free(f);
	}
}

TEST(each_stretch_gets_a_warning)
{
	struct fixture *f = after("size 9000; 0 sends a1-64");
	struct range v = { other_run(1), 1, 1 };

	play(f, "size 3000; 0 sends a65-128");
	ask_for(f, &v, 1, false);
	assert_non_null(warning(f, 1));
	check_only(&warning(f, 0)->ranges, &v.run, 1, 64);
	check_only(&warning(f, 1)->ranges, &v.run, 65, 128);
	assert_null(warning(f, 2));
	fixture_free(f);
}

TEST(huge_message_gets_a_warning)
{
	struct fixture *f = fixture_new(1);
	struct range v = { other_run(1), 1, 1 };

	start_with_ages(f);
	play(f, "size 270000; 0 sends a1-64");
	ask_for(f, &v, 1, false);
	assert_non_null(warning(f, 0));
	assert_int_equal(warning(f, 0)->size / 1000, 270);
	fixture_free(f);
}

TEST(each_requested_run_gets_one_warning)
{
	struct fixture *f = after("size 9000; 0 sends a5000-5009 b1-9");
	struct identity a = other_run(1), b = other_run(2);
	struct range v[] = { { a, 1, 1 }, { a, 1000, 1000 },
			     { a, 3, 3 }, { other_run(3), 1, 1 },
			     { b, 1, 1 }, { b, 3, 3 } };

	ask_for(f, v, 6, false);
	assert_non_null(warning(f, 1));
	check_only(&warning(f, 0)->ranges, &a, 5000, 5009);
	check_only(&warning(f, 1)->ranges, &b, 1, 9);
	assert_null(warning(f, 2));
	fixture_free(f);
}

TEST(search_for_one_request_is_bounded)
{
	struct fixture *f =
		after("0 sends a1-990; size 9000; 0 sends a991-1000");
	struct range v[100];

	for (unsigned i = 0; i < 100; i++)
		v[i] = (struct range){ other_run(1 + i % 2), 1, 1 };
	ask_for(f, v, 100, false);
	assert_non_null(warning(f, 28));
	assert_null(warning(f, 29));
	fixture_free(f);
}

TEST(grafts_and_congested_neighbors_get_no_warning)
{
	enum { PLAIN, GRAFT, CONGESTED };
	struct range v = { other_run(1), 1, 1 };

	for (int kind = PLAIN; kind <= CONGESTED; kind++) {
		struct fixture *f = after("size 9000; 0 sends a1-9");

		if (kind == CONGESTED)
			play(f, "1 full");
		ask_for(f, &v, 1, kind == GRAFT);
		assert_int_equal(warning(f, 0) != NULL, kind == PLAIN);
		fixture_free(f);
	}
}

static void warn_of(struct fixture *f, unsigned run, struct size_stretch large)
{
	struct range v[] = { { other_run(3), 1, 1 },
			     { other_run(run), large.first, large.last } };
	struct msg_have m = { .ranges = { v, 2 }, .size = large.size };

	hear(f, 0, &(struct message){ .type = MSG_HAVE, .have = m });
}

static void warn(struct fixture *f, unsigned run, uint64_t seq, uint64_t size)
{
	uint64_t last = MIN(seq + 299, SEQ_MAX);

	warn_of(f, run, (struct size_stretch){ seq, last, size });
}

/* 3 MiB are 96 messages of 32 KiB. */
TEST(warning_limits_the_requests_that_overtake_from_its_seq_on)
{
	static const struct {
		uint64_t seq, size;
		unsigned run, ahead;
	} rows[] = {
		{ 100, 32768, 1, 96 },  { 257, 32768, 1, 96 },
		{ 300, 32768, 1, 122 }, { 1500, 32768, 1, 256 },
		{ 257, 32768, 2, 256 }, { 257, UINT64_C(1) << 32, 1, 1 },
	};

	EACH_ROW (i, rows) {
		struct fixture *f = after("0 holds a1-2000; ask 0 a1-256");

		warn(f, 1, 10, 12288);
		warn(f, rows[i].run, rows[i].seq, rows[i].size);
		warn(f, 1, 1900, 70000);
		play(f, "0 sends a1 recovery; 1 holds a1-2000; owes 1 %u",
		     rows[i].ahead);
		fixture_free(f);
	}
}

TEST(stretch_that_has_arrived_is_not_merged_with_the_next)
{
	struct fixture *f = after("0 holds a1-2000; ask 0 a1-256");

	warn_of(f, 1, (struct size_stretch){ 1, 3, 32768 });
	play(f, "0 sends a1-3 recovery");
	warn(f, 1, 300, 32768);
	play_all(f, "1 holds a1-2000; owes 1 138");
}

TEST(later_stretch_does_not_replace_one_that_is_awaited)
{
	struct fixture *f = after("0 holds a1-2000; 0 sends a1 recovery");

	warn_of(f, 1, (struct size_stretch){ 257, 600, 32768 });
	warn(f, 1, 1500, 32768);
	play_all(f, "1 holds a1-2000; owes 1 96");
}

TEST(stretch_that_fits_does_not_limit_the_messages_after_it)
{
	for (uint64_t last = 351; last <= 352; last++) {
		struct fixture *f =
			after("0 holds a1-2000; 0 sends a1 recovery");

		warn_of(f, 1, (struct size_stretch){ 100, last, 32768 });
		play(f, "1 holds a1-2000; owes 1 %d", last == 351 ? 238 : 96);
		fixture_free(f);
	}
}

TEST(one_large_message_does_not_limit_the_small_ones_after_it)
{
	struct fixture *f = after("0 holds a1-2000; ask 0 a1-256");

	play(f,
	     "size 60000; 0 sends a1 recovery; size 10; 0 sends a2-9 recovery");
	play_all(f, "1 holds a1-2000; owes 1 256");
}

TEST(each_message_of_a_batch_lowers_the_estimate)
{
	struct fixture *f = after("0 holds a1-2000; ask 0 a1-256");

	play(f, "size 60000; 0 sends a1 recovery");
	play(f, "size 10; 0 sends a2-9 recovery together");
	play_all(f, "1 holds a1-2000; owes 1 256");
}

TEST(estimate_restarts_above_twice_its_size)
{
	for (uint64_t size = 2000; size <= 2002; size += 2) {
		struct size_estimate e = { 1000, 64 };

		size_estimate_add(&e, size, 1);
		assert_int_equal(e.count, size == 2000 ? 64 : 1);
	}
}

TEST(estimate_rises_at_once_and_falls_as_a_mean)
{
	static const struct {
		uint64_t size, count, each;
	} steps[] = {
		{ 100, 1000, 100 },  { 60100, 1, 60100 }, { 100, 59, 1100 },
		{ 1500, 999, 1500 }, { 100, 64, 800 },    { 900, 1, 900 },
		{ 100, 64, 500 },
	};
	struct size_estimate e = { 0 };

	EACH_ROW (i, steps) {
		size_estimate_add(&e, steps[i].size, steps[i].count);
		assert_int_equal(e.each, steps[i].each);
	}
}

TEST(map_merges_only_stretches_that_are_close_and_alike)
{
	static const struct size_stretch added[] = {
		{ 1, 99, 1024 },  { 20, 29, 4000 }, { 10, 19, 2000 },
		{ 40, 49, 4000 }, { 61, 70, 4000 }, { 71, 80, 9000 },
	};
	const struct size_map want = {
		{ { 10, 49, 4000 }, { 61, 70, 4000 }, { 71, 80, 9000 } }
	};
	struct size_map map = { 0 };

	EACH_ROW (i, added)
		size_map_add(&map, added[i], 29);
	assert_memory_equal(&map, &want, sizeof map);
}

TEST(full_map_merges_the_closest_pair_unless_a_stretch_has_passed)
{
	static const uint64_t seqs[] = { 100, 200, 300, 310, 400,
					 500, 600, 700, 800, 705 };
	static const struct span want[] = { { 900, 900 }, { 200, 200 },
					    { 300, 310 }, { 800, 800 },
					    { 400, 400 }, { 500, 500 },
					    { 600, 600 }, { 700, 705 } };
	struct size_map map = { 0 };

	EACH_ROW (i, seqs)
		size_map_add(&map,
			     (struct size_stretch){ seqs[i], seqs[i], 2000 },
			     100);
	size_map_add(&map, (struct size_stretch){ 900, 900, 2000 }, 101);
	EACH_ROW (i, want) {
		assert_int_equal(map.v[i].first, want[i].first);
		assert_int_equal(map.v[i].last, want[i].last);
	}
}

TEST(room_ahead_counts_from_a_jump_within_a_wide_request)
{
	for (uint64_t seq = 716; seq <= 717; seq++) {
		struct fixture *f =
			after("rtt 0 200; 0 holds a1-9000; pass 200");

		play(f, "0 sends a1-256 recovery together; ask 0 a257-716");
		warn(f, 1, seq, 32768);
		play(f, "1 holds a1-9000; owes 1 %d", seq == 716 ? 93 : 96);
		fixture_free(f);
	}
}

/* Four runs leave so little room that it matters from where it counts. */
TEST(jump_beyond_a_wide_request_leaves_it_in_order)
{
	struct fixture *f = after("rtt 0 200; 0 holds a1-9000; pass 200");

	play(f, "size 1300; 0 sends a1-256 recovery together; ask 0 a257-716");
	warn(f, 1, 4000, 32768);
	play_all(f, "0 holds b1 c1 d1; 1 holds a1-9000; ask 1 a717-972");
}

TEST(stretch_before_a_wide_request_leaves_it_in_order)
{
	struct fixture *f = after("rtt 0 200; 0 holds a1-9000; pass 200");

	play(f, "size 1300; 0 sends a1-256 recovery together; ask 0 a257-716");
	warn_of(f, 1, (struct size_stretch){ 1, 256, 32768 });
	play_all(f, "0 holds b1 c1 d1; 1 holds a1-9000; ask 1 a717-972");
}

TEST(warning_limits_a_run_that_awaits_an_earlier_one)
{
	struct fixture *f = after("0 sends a1; 0 holds a1-9");
	struct run_ages a = { other_run(1), 0, 1, { { 2000, 0 } } };
	struct range v;
	struct message m = { MSG_HAVE, .have = { { &v, 1 }, true } };
	struct batch *b;

	a.run.incarnation++;
	v = (struct range){ a.run, 1, 2000 };
	hear(f, 1,
	     &(struct message){ .type = MSG_HAVE, .have.ages = { &a, 1 } });
	hear(f, 1, &m);
	v.first = 35;
	m.have = (struct msg_have){ .ranges = { &v, 1 }, .size = 32768 };
	hear(f, 1, &m);
	b = batch_of(&a.run, 1, 24, "x");
	hear_slice(f, 1, batch_all(b), FRAME_RECOVERY, 0);
	batch_release(b);
	play_all(f, "pass 1; owes 1 57"); /* 10 small and 47 large ones */
}

TEST(extreme_warning_does_not_stop_a_run)
{
	static const uint64_t seqs[] = { 1, 257, SEQ_MAX - 9 };

	EACH_ROW (i, seqs) {
		struct fixture *f = after("0 holds a1-2000; ask 0 a1-256");

		warn(f, 1, seqs[i], SEQ_MAX);
		play_all(f, "0 sends a1-256 recovery together; ask 0 a257-512");
	}
}

TEST(warning_is_no_announcement)
{
	struct fixture *f = after("0 sends a1");

	warn(f, 1, 2, 9000);
	assert_null(f->node->g.wants.runs);
	fixture_free(f);
}

/* 3 MiB are 192 messages of 16 KiB, which leaves no room for larger ones. */
TEST(stretches_share_the_room_ahead)
{
	struct fixture *f = after("0 holds a1-2000; 0 sends a1 recovery");

	warn_of(f, 1, (struct size_stretch){ 257, 448, 16384 });
	warn(f, 1, 449, 65536);
	play_all(f, "1 holds a1-2000; owes 1 192");
}

TEST(full_map_merges_any_pair_at_the_larger_size)
{
	for (unsigned near = 0; near < STRETCHES_MAX; near++) {
		uint64_t seq = 100 * near + 1;
		struct size_map map = { 0 }, want;

		for (unsigned i = 0; i < STRETCHES_MAX; i++)
			map.v[i] = (struct size_stretch){ 100 * i + 1,
							  100 * i + 1, 2000 };
		want = map;
		want.v[near] = (struct size_stretch){ seq, seq + 5, 3000 };
		size_map_add(&map,
			     (struct size_stretch){ seq + 5, seq + 5, 3000 },
			     1);
		assert_memory_equal(&map, &want, sizeof map);
	}
}

/* The merged stretches would have 2^64 bytes. */
TEST(extreme_stretches_stay_apart)
{
	static const struct size_stretch far[] = {
		{ UINT64_C(1) << 52, UINT64_C(1) << 52, 4096 },
		{ 4096, 4096, UINT64_C(1) << 52 },
	};

	EACH_ROW (i, far) {
		struct size_map map = { { { 1, 1, 4096 } } };

		size_map_add(&map, far[i], 1);
		assert_memory_equal(&map.v[1], &far[i], sizeof *far);
	}
}

TEST(full_map_merges_its_first_two_stretches)
{
	struct size_map map = { 0 };

	for (uint64_t i = 0; i <= STRETCHES_MAX; i++) {
		uint64_t seq = UINT64_C(100) << i;

		size_map_add(&map, (struct size_stretch){ seq, seq, 2000 }, 1);
	}
	assert_int_equal(map.v[0].last, 200);
}
