/* A neighbor that fetches history is warned of larger messages, and then
 * requests fewer of them ahead (R10). */
#include "ages_fixture.h"

static struct fixture *after(const char *story)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.store_bytes = 4 << 20;
	f->config.gossip.keeps_all = true;
	start_with_ages(f);
	f->node->n.links[0].inquires = f->node->n.links[1].inquires = true;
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

TEST(warning_names_a_larger_message_within_reach)
{
	static const struct {
		const char *story;
		uint64_t seq, kb; /* of the warning for a10-20; 0: none */
	} rows[] = {
		{ "0 sends a1-30", 0, 0 },
		{ "0 sends a10; size 9000; 0 sends a15", 15, 9 },
		{ "0 sends a10; size 9000; 0 sends a4116", 4116, 9 },
		{ "0 sends a10; size 9000; 0 sends a4117", 0, 0 },
		{ "0 sends a10; size 9000; 0 sends a9 b15", 0, 0 },
		{ "0 sends a11; size 9000; 0 sends a9", 0, 0 },
		{ "0 sends a11; size 9000; 0 sends a30", 30, 9 },
		{ "0 sends a10; size 700; 0 sends a30", 0, 0 },
		{ "0 sends a10; size 1000; 0 sends a30", 30, 1 },
		{ "size 7000; 0 sends a10; size 9000; 0 sends a30", 0, 0 },
		{ "size 6000; 0 sends a10 a40; size 9000; 0 sends a30", 30, 9 },
		{ "0 sends a10; size 2000; 0 sends a30-39 together", 30, 2 },
		{ "size 2000; 0 sends a5-15 together", 0, 0 },
		{ "0 sends a10-20 together; size 1000; 0 sends a30", 30, 1 },
	};
	struct range v = { other_run(1), 10, 20 };

	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct fixture *f = after(rows[i].story);
		const struct msg_have *m;

		ask_for(f, &v, 1, false);
		m = warning(f, 0);
		assert_int_equal(m != NULL ? m->ranges.v->first : 0, rows[i].seq);
		assert_int_equal(m != NULL ? m->size / 1000 : 0, rows[i].kb);
		fixture_free(f);
	}
}

TEST(each_further_jump_gets_a_warning)
{
	struct fixture *f = after("0 sends a1; size 3000; 0 sends a5 a6");
	struct range v = { other_run(1), 1, 1 };

	play(f, "size 3500; 0 sends a7; size 9000; 0 sends a8 a9");
	ask_for(f, &v, 1, false);
	assert_non_null(warning(f, 1));
	check_only(&warning(f, 0)->ranges, &v.run, 5, 5);
	check_only(&warning(f, 1)->ranges, &v.run, 8, 8);
	assert_null(warning(f, 2));
	fixture_free(f);
}

TEST(adjacent_jumps_get_a_warning_each)
{
	struct fixture *f = after("0 sends a1; size 3000; 0 sends a2");
	struct range v = { other_run(1), 1, 1 };

	play(f, "size 9000; 0 sends a3");
	ask_for(f, &v, 1, false);
	assert_non_null(warning(f, 1));
	check_only(&warning(f, 1)->ranges, &v.run, 3, 3);
	fixture_free(f);
}

TEST(larger_message_in_the_first_batch_is_noticed)
{
	static const uint8_t frames[9000];
	const struct batch_item items[] = { { .at = 0 },
					    { .at = 100 },
					    { .at = sizeof frames } };
	struct fixture *f = after("0 sends a1");
	struct batch *b = batch_new(frames, items, 2);
	struct range v = { other_run(1), 2, 2 };

	assert_non_null(b);
	b->run = v.run;
	b->first = 2;
	hear_slice(f, 0, batch_all(b), 0, 0);
	batch_release(b);
	ask_for(f, &v, 1, false);
	assert_non_null(warning(f, 0));
	check_only(&warning(f, 0)->ranges, &v.run, 2, 3);
	fixture_free(f);
}

TEST(each_requested_run_gets_one_warning)
{
	struct fixture *f = after("0 sends a1 b1; size 9000; 0 sends a5000 b9");
	struct identity a = other_run(1), b = other_run(2);
	struct range v[] = { { a, 1, 1 },
			     { a, 1000, 1000 },
			     { a, 3, 3 },
			     { other_run(3), 1, 1 },
			     { b, 1, 1 },
			     { b, 3, 3 } };

	ask_for(f, v, 6, false);
	assert_non_null(warning(f, 1));
	check_only(&warning(f, 0)->ranges, &a, 5000, 5000);
	check_only(&warning(f, 1)->ranges, &b, 9, 9);
	assert_null(warning(f, 2));
	fixture_free(f);
}

TEST(search_for_one_request_is_bounded)
{
	struct fixture *f = after("0 sends a1-999; size 9000; 0 sends a1000");
	struct range v[100];

	for (unsigned i = 0; i < 100; i++)
		v[i] = (struct range){ other_run(1 + i % 2), 1, 1 };
	ask_for(f, v, 100, false);
	assert_non_null(warning(f, 28));
	assert_null(warning(f, 29));
	fixture_free(f);
}

TEST(grafts_and_older_or_congested_neighbors_get_no_warning)
{
	enum { PLAIN, GRAFT, OLDER, CONGESTED };
	struct range v = { other_run(1), 1, 1 };

	for (int kind = PLAIN; kind <= CONGESTED; kind++) {
		struct fixture *f = after("0 sends a1; size 9000; 0 sends a2");

		f->node->n.links[1].inquires = kind != OLDER;
		if (kind == CONGESTED)
			play(f, "1 full");
		ask_for(f, &v, 1, kind == GRAFT);
		assert_int_equal(warning(f, 0) != NULL, kind == PLAIN);
		fixture_free(f);
	}
}

static void warn(struct fixture *f, unsigned run, uint64_t seq, uint64_t size)
{
	struct range v[] = { { other_run(3), 1, 1 },
			     { other_run(run), seq, seq + 9 } };
	struct msg_have m = { .ranges = { v, 2 }, .size = size };

	hear(f, 0, &(struct message){ .type = MSG_HAVE, .have = m });
}

/* 3 MiB are 96 messages of 32 KiB. */
TEST(warning_limits_the_requests_that_overtake_from_its_seq_on)
{
	static const struct {
		uint64_t seq, size;
		unsigned run, ahead;
	} rows[] = {
		{ 100, 32768, 1, 96 },  { 257, 32768, 1, 96 },
		{ 300, 32768, 1, 139 }, { 1500, 32768, 1, 256 },
		{ 257, 32768, 2, 256 }, { 257, UINT64_C(1) << 32, 1, 1 },
	};

	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct fixture *f = after("0 holds a1-2000; ask 0 a1-256");

		warn(f, 1, 50, 2000);
		warn(f, rows[i].run, rows[i].seq, rows[i].size);
		warn(f, 1, 1900, 65536);
		play(f, "0 sends a1 recovery; 1 holds a1-2000; owes 1 %u",
		     rows[i].ahead);
		fixture_free(f);
	}
}

TEST(jump_that_has_arrived_makes_way_for_the_next)
{
	static const char *const arrivals[] = {
		"size 33000; 0 sends a1 recovery", "0 sends a1-3 recovery"
	};

	for (size_t i = 0; i < 2; i++) {
		struct fixture *f = after("0 holds a1-2000; ask 0 a1-256");

		warn(f, 1, 2, 32768);
		play(f, "%s", arrivals[i]);
		warn(f, 1, 2, 32768);
		warn(f, 1, 257, 65536);
		play_all(f, "1 holds a1-2000; owes 1 48");
	}
}

TEST(room_ahead_counts_from_a_jump_within_a_wide_request)
{
	for (uint64_t seq = 896; seq <= 897; seq++) {
		struct fixture *f = after("rtt 0 200; 0 holds a1-9000; pass 200");

		play(f, "0 sends a1-256 recovery together; ask 0 a257-896");
		warn(f, 1, seq, 32768);
		play(f, "1 holds a1-9000; owes 1 %d", seq == 896 ? 95 : 96);
		fixture_free(f);
	}
}

/* Four runs leave so little room that it matters from where it counts. */
TEST(jump_beyond_a_wide_request_leaves_it_in_order)
{
	struct fixture *f = after("rtt 0 200; 0 holds a1-9000; pass 200");

	play(f, "size 1300; 0 sends a1-256 recovery together; ask 0 a257-896");
	warn(f, 1, 4000, 32768);
	play_all(f, "0 holds b1 c1 d1; 1 holds a1-9000; ask 1 a897-1152");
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
	play_all(f, "pass 1; owes 1 58"); /* 10 small and 48 large ones */
}

TEST(extreme_warning_does_not_stop_a_run)
{
	static const uint64_t seqs[] = { 1, 257, SEQ_MAX - 9 };

	for (size_t i = 0; i < COUNT_OF(seqs); i++) {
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
