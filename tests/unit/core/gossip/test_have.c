#include "story.h"

#include "base/rng.h"

static struct fixture *fixture_with_runs(unsigned runs_max, unsigned links)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.runs_max = runs_max;
	fixture_relink(f, links);
	return f;
}

/* --- new messages -------------------------------------------------------- */

STORY(an_announcement_waits_a_moment_for_others, 3,
      "0 sends a1; quiet 49 tell; flush 100; jump 99; 0 sends a2;"
      "after 1 tell 1 a1-2; tell 2 a1-2; no tell 0; count tells 2;"
      "quiet 1000 tell"); /* once is enough */

STORY(of_4096_messages_it_does_not_wait_for_more, 2,
      "0 sends a1-4095; count tells 0; 0 sends a4096; tell 1 a1-4096;"
      "0 sends a4097-8192; tell 1 a4097-8192; 0 sends a8193-10000;"
      "by 450 tell 1 a8193-10000");

STORY(nor_of_a_mebibyte_of_many, 2,
      "size 8192; 0 sends a1-255; count tells 0; 0 sends a256;"
      "tell 0 a1-256; tell 1 a1-256");

/* Each size of the store, and the messages of 64 KiB that fill a Have. */
TEST(few_large_ones_wait_for_a_part_of_the_store)
{
	static const int cases[][2] = { { 8 << 20, 16 },
					{ 32 << 20, 32 },
					{ 64 << 20, 64 },
					{ 1 << 30, 64 } };

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		struct fixture *f = fixture_with_links(2);
		int n = cases[i][1];

		f->config.gossip.store_bytes = (uint64_t)cases[i][0];
		play(f, "size 65536; 0 sends a1-%d; count tells 0", n - 1);
		play(f, "0 sends a%d; tell 0 a1-%d; tell 1 a1-%d", n, n, n);
		fixture_free(f);
	}
}

TEST(nor_of_256_ranges)
{
	struct fixture *f = fixture_with_links(2);

	for (int i = 1; i <= 255; i++)
		play(f, "0 sends a%d recovery", 2 * i);
	play(f, "count tells 0; 0 sends a512 recovery");
	assert_int_equal(said_to(f, 1, MSG_HAVE, 0)->have.ranges.n, 256);
	play_all(f, "quiet 450 tell");
}

/* Also who has it: it need not keep for us what we have. What is said to all
 * has no hole. */
STORY(of_much_all_are_told, 2,
      "0 sends a1-256; by 450 tell 0 a1-256; tell 1 a1-256;"
      "0 sends a257-511; by 450 tell 1 a257-511; no tell 0;"
      "0 sends a512-800; by 450 tell 0 a257-800; tell 1 a257-800");

STORY(what_follows_a_hole_is_told_again_with_what_fills_it, 2,
      "0 sends a1-300; by 450 tell; 0 sends a302-600;"
      "by 450 tell 0 a302-600; 1 sends a301 recovery; 0 sends a601-900;"
      "by 450 tell 0 a301-900");

/* Who has only the one neighbor that brings all has nothing to say, until the
 * store is so large that it matters who has what. */
TEST(who_is_told_nothing_is_told_of_much_alone)
{
	struct fixture *f = fixture_with_links(1);
	int seq = 0;

	do
		play(f, "0 sends a%d", ++seq);
	while (said(f, MSG_HAVE) == NULL && seq < 50000);
	assert_true(stats(f).store_bytes > f->config.gossip.history_bytes / 2);
	play(f, "tell 0 a1-%d", seq);
	fixture_free(f);
}

TEST(runs_in_turn_are_a_range_each)
{
	struct fixture *f = fixture_with_links(2);

	for (int i = 1; i <= 300; i++)
		play(f, "0 sends a%d b%d c%d d%d", i, i, i, i);
	play_all(f, "count tells 0; by 450 tell 1 a1-300 b1-300 c1-300 d1-300");
}

/* Who catches up gets a window from each neighbor, side by side. To others that
 * catch up, too, every range he tells of is one more to keep. */
TEST(what_links_bring_by_turns_is_a_range_of_each)
{
	struct fixture *f = fixture_with_links(6);

	play(f, "0 sends a1-256; by 450 tell");
	for (int i = 0; i < 256; i++)
		play(f, "%d sends a%d recovery", i % 6,
		     1000 * (1 + i % 6) + i / 6);
	play_all(f, "tell 0 a1000-1042 a2000-2042 a3000-3042 a4000-4042 "
		    "a5000-5041 a6000-6041");
}

STORY(consecutive_numbers_of_a_run_are_one_range, 2,
      "0 sends b7 a107 b3 a103 b9 a109 b4 a104 b8 a108 b20 a120 b2 recovery;"
      "by 450 tell 1 b2-4 b7-9 b20 a103-104 a107-109 a120");

/* --- who need not be told ------------------------------------------------ */

STORY(who_was_sent_it_need_not_be_told, 2,
      "1 grafts all; 0 sends a1-5; publish; quiet 450 tell");

STORY(nor_who_announced_it_before_it_came, 4,
      "1 has a1-4; 0 has a2; 2 sends a2; sent none;" /* 0 is eager */
      "2 sends a3; sent 0; by 450 tell 3 a2-3; count effects 1");

STORY(nor_who_announced_it_since, 3,
      "0 sends a1-9; 1 has a3-7; flush 200;"
      "by 450 tell 1 a1-2 a8-9; tell 2 a1-9");

STORY(nor_who_has_sent_a_copy_since, 3,
      "0 sends a1-2; 1 sends a1 known; 2 sends a2 known;"
      "by 450 tell 1 a2; tell 2 a1");

STORY(nor_who_has_announced_mine_since, 3,
      "publish; 1 prunes me; 2 prunes me; publish; sent 0; 1 has me2;"
      "by 450 tell 2 me2; no tell 1");

STORY(after_a_have_a_link_rests, 3,
      "0 sends a1; 1 has a1; 0 sends a2; flush 199;"
      "by 200 tell 2 a1-2; no tell 1; 0 sends a3; by 250 tell 1 a2-3");

/* It may lack them. */
STORY(but_not_from_what_it_left_out, 2,
      "0 sends a1-2; flush 200; jump 199; 1 has a2; after 1 tell 1 a1");

/* It has not said that it has it (I2). */
STORY(who_brought_what_follows_a_hole_is_told_what_fills_it, 3,
      "1 sends a1 a3; 2 sends a2; sent 01");

TEST(who_has_a_part_is_told_the_rest)
{
	struct fixture *f = fixture_with_links(3);

	play(f, "1 sends a1");
	for (int i = 1; i <= WANTS_PER_RUN; i++)
		play(f, "2 has a%d-%d", 10 * i, 10 * i + 8);
	play_all(f, "1 has a10; 2 sends a11 recovery; sent 01");
}

/* Who takes its place has been told of all there was, and no more. */
STORY(a_link_that_went_is_not_told, 3,
      "0 sends a1; 1 drops; by 450 tell 2 a1; 0 sends a2; 2 drops;"
      "up 9; tell 1 a1-2 all; quiet 450 tell");

TEST(of_a_forgotten_run_nothing_is_announced)
{
	play_all(fixture_with_runs(2, 2),
		 "0 sends a1 b1 c1; by 450 tell 1 b1 c1");
}

/* --- the whole store ----------------------------------------------------- */

STORY(an_empty_store_is_nothing_to_talk_about, 1,
      "count tells 0; 0 drained; 0 full; 0 drained; count tells 0");

TEST(a_new_link_is_told_of_all_that_is_held)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.store_messages = 5;
	fixture_relink(f, 1);
	play_all(f, "0 sends a1-5 b4 a9; up 1; tell 1 a3-5 a9 b4 all");
}

/* It gets what is said from then on; and what it missed while it was behind. */
STORY(who_wants_no_history_is_told_of_none, 1,
      "0 sends a1-5; up 1 publisher; no tell; quiet 1000 tell; 1 asks a2;"
      "sent 1 recovery; 0 sends a6; by 450 tell 1 a6;"
      "1 full; 1 drained; tell 1 a1-6 all");

/* Not of the whole store and then of its newest messages once more. */
STORY(a_link_that_drained_is_told_once, 2,
      "0 sends a1; 1 full; 1 drained; tell 1 a1 all; quiet 1000 tell");

/* A getData for nothing asks for it; but not all the time. */
STORY(who_missed_some_is_told_again, 1,
      "0 sends a1; up 77; tell 1 a1 all; jump 10000; 1 asks; tell 1 a1 all;"
      "1 asks; no tell; quiet 9000 tell;" /* and it asks only once */
      "by 11000 tell 1 a1 all; quiet 30000 tell");

/* The node holds 1, 3 and 5 of as many runs as it may know. */
static struct fixture *fixture_full_of_runs(unsigned runs)
{
	struct fixture *f = fixture_with_runs(runs, 1);

	for (unsigned i = 0; i < runs; i++) {
		struct identity a = other_run(i);

		for (uint64_t k = 1; k <= 5; k += 2)
			assert_true(hear_recovery(f, 0, &a, k));
	}
	return f;
}

/* Lets the ages that precede the ranges drain. Returns the Have that follows
 * them. */
static const struct message *next_chunk(struct fixture *f)
{
	for (;; link_event(f, 1, EV_DRAINED)) {
		size_t n = said_count(f, 1, MSG_HAVE);
		const struct message *m = said_to(f, 1, MSG_HAVE, n - 1);

		assert_in_range(n, 1, 2);
		assert_true(n == 1 ||
			    said_to(f, 1, MSG_HAVE, 0)->have.ages.n > 0);
		if (m->have.ages.n == 0)
			return m;
		assert_int_equal(effect_count(f, EF_WATCH), 1);
	}
}

/* Reads the chunks that link 1 is told, as they drain, to the last; returns how
 * many ranges they have. All of it is held when it is told. */
static size_t drain_store(struct fixture *f)
{
	size_t ranges = 0;
	bool more = true;

	while (more) {
		const struct message *m = next_chunk(f);

		assert_true(m->have.all);
		more = m->have.more;
		assert_int_equal(effect_count(f, EF_WATCH), more);
		for (size_t i = 0; i < m->have.ranges.n; i++) {
			const struct range *r = &m->have.ranges.v[i];
			struct origin *o =
				origins_find(&f->node->g.origins, &r->run);

			assert_non_null(o);
			assert_true(ranges_has(&o->held, r->first));
		}
		ranges += m->have.ranges.n;
		assert_true(m->have.ranges.n > 0 || !more);
		link_event(f, 1, EV_DRAINED);
	}
	assert_int_equal(f->fx.n, 0);
	return ranges;
}

TEST(a_large_store_is_told_in_chunks_as_they_drain)
{
	struct fixture *f = fixture_full_of_runs(900);

	link_up(f, 1);
	assert_int_equal(drain_store(f), 3 * 900);
	/* Who gets full meanwhile is told from the start. */
	play(f, "1 full; 1 drained");
	link_event(f, 1, EV_DRAINED);
	play(f, "1 full; no tell; 1 drained");
	assert_int_equal(drain_store(f), 3 * 900);
	/* What comes meanwhile is announced as ever, and chunks wait. */
	play(f, "1 full; 1 drained; 0 sends a2 recovery; by 450 tell 1 a2;"
		"quiet 2000 tell");
	fixture_free(f);
}

/* Where the walk stands the record goes, and those behind it: it goes on
 * behind them, and ends. The longest idle one goes for each that comes. */
TEST(runs_that_go_meanwhile_do_no_harm)
{
	static const unsigned runs[] = { 900, 342 }, gone[] = { 270, 342 };
	/* The last 63 of the old runs have holes, and outlive new ones. */
	static const unsigned told[] = { 3 * 630 + 270, 3 * 63 + 279 };

	for (size_t i = 0; i < COUNT_OF(runs); i++) {
		struct fixture *f = fixture_full_of_runs(runs[i]);

		link_up(f, 1);
		assert_true(next_chunk(f)->have.more);
		for (unsigned k = 0; k < gone[i]; k++) {
			struct identity a = other_run(runs[i] + k);

			assert_true(hear_new(f, 1, &a, 1));
		}
		link_event(f, 1, EV_DRAINED);
		assert_int_equal(drain_store(f), told[i]);
		fixture_free(f);
	}
}

/* --- the node leaves ----------------------------------------------------- */

STORY(who_leaves_hands_over_what_was_not_announced_yet, 3,
      "0 sends a5; by 100 tell; 0 sends a6; stop; sent 12 recovery; no tell");

STORY(who_is_behind_is_not_handed_more_at_the_end, 3,
      "0 sends a1; 1 full; stop; sent 2");

/* --- I2 ------------------------------------------------------------------ */

#define RUNS 3
#define SEQS 120
#define LINKS 5

typedef bool messages[RUNS][SEQS + 1];

/* Neighbors that say and do anything. */
struct world {
	struct fixture *f;
	struct rng r;
	messages held;
	messages said[LINK_SLOTS]; /* by the link: it has it */
	messages told[LINK_SLOTS]; /* the link was sent it, or told of it */
	bool full[LINK_SLOTS];
	unsigned links; /* that came so far */
	unsigned run;   /* of the message that came last */
	uint64_t seq;
};

static unsigned draw(struct world *w, unsigned below)
{
	return (unsigned)rng_below(&w->r, below);
}

static void note(messages seen, const struct range_list *l)
{
	for (size_t i = 0; i < l->n; i++)
		for (unsigned run = 0; run < RUNS; run++) {
			struct identity id = other_run(run);

			if (!identity_equal(&id, &l->v[i].run))
				continue;
			for (uint64_t k = l->v[i].first; k <= l->v[i].last; k++)
				seen[run][k] = true;
		}
}

/* What the last step sent, or told, to whom. */
static void observe(struct world *w)
{
	for (size_t i = 0; i < w->f->fx.n; i++) {
		const struct effect *e = &w->f->fx.v[i];
		bool have = e->kind == EF_SAY && e->say.type == MSG_HAVE;

		for (uint8_t k = 0; k < LINK_SLOTS; k++) {
			if ((!have && e->kind != EF_SEND) ||
			    (e->links & link_bit(k)) == 0)
				continue;
			assert_false(w->full[k]);
			if (have)
				note(w->told[k], &e->say.have.ranges);
			else
				w->told[k][w->run][w->seq] = true;
		}
	}
}

static void world_message(struct world *w, uint8_t slot)
{
	static const uint8_t flags[] = { 0, 0, FRAME_SPREAD, FRAME_RECOVERY };
	struct identity id;

	w->run = draw(w, RUNS);
	w->seq = 1 + draw(w, SEQS);
	id = other_run(w->run);
	hear_as(w->f, slot, &id, w->seq, flags[draw(w, COUNT_OF(flags))]);
	w->held[w->run][w->seq] = true;
	w->said[slot][w->run][w->seq] = true;
}

static void world_ranges(struct world *w, uint8_t slot, enum message_type type)
{
	struct range r = { other_run(draw(w, RUNS)), 1 + draw(w, SEQS), 0 };
	struct range_list l = { &r, 1 };

	r.last = r.first + draw(w, 5);
	r.last = r.last < SEQS ? r.last : SEQS;
	if (type == MSG_HAVE)
		note(w->said[slot], &l);
	if (type == MSG_HAVE && draw(w, 3) == 0)
		hear_all(w->f, slot, &r, 1, false);
	else
		hear_ranges(w->f, slot, type, &r, 1);
}

static void world_link(struct world *w, uint8_t slot)
{
	if (!w->f->node->n.links[slot].up) {
		(void)link_up(w->f, 1000 + w->links++);
		return;
	}
	link_down(w->f, slot, DOWN_RESET);
	memset(w->said[slot], 0, sizeof w->said[slot]);
	memset(w->told[slot], 0, sizeof w->told[slot]);
	w->full[slot] = false;
}

/* What its outbox did not take is as good as not sent. */
static void world_outbox(struct world *w, uint8_t slot, bool full)
{
	if (!full && !w->f->node->g.links[slot].watched)
		return;
	w->full[slot] = full;
	link_event(w->f, slot, full ? EV_FULL : EV_DRAINED);
	if (full)
		memset(w->told[slot], 0, sizeof w->told[slot]);
	observe(w);
}

static void world_time(struct world *w, int64_t ms)
{
	int64_t end = w->f->now + ms;

	while (tick_until(w->f, EF_SAY, end - w->f->now))
		observe(w);
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if (w->f->node->n.links[i].up)
			link_event(w->f, i, EV_HEARD);
}

static void world_step(struct world *w)
{
	uint8_t slot = (uint8_t)draw(w, LINKS);
	unsigned what = draw(w, 100);
	struct identity id = other_run(draw(w, RUNS));

	if (what >= 97)
		world_link(w, slot);
	else if (!w->f->node->n.links[slot].up)
		return;
	else if (what < 30)
		world_message(w, slot);
	else if (what < 55)
		world_ranges(w, slot, what < 45 ? MSG_HAVE : MSG_NOT_FOUND);
	else if (what < 65)
		hear_run(w->f, slot, what < 60 ? MSG_GRAFT : MSG_PRUNE, &id);
	else if (what < 85)
		world_time(w, draw(w, 50));
	else
		world_outbox(w, slot, what < 90);
	observe(w);
}

/* When all have drained and a moment has passed. */
static void world_check(struct world *w)
{
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		while (w->f->node->n.links[i].up &&
		       w->f->node->g.links[i].watched)
			world_outbox(w, i, false);
	world_time(w, 500);
	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		for (unsigned run = 0; run < RUNS; run++)
			for (unsigned k = 1; k <= SEQS; k++)
				assert_true(!w->f->node->n.links[i].up ||
					    !w->held[run][k] ||
					    w->told[i][run][k] ||
					    w->said[i][run][k]);
}

TEST(each_link_has_or_has_heard_of_all_that_is_held)
{
	for (uint64_t seed = 1; seed <= 30; seed++) {
		struct world *w = calloc(1, sizeof *w);

		assert_non_null(w);
		w->f = fixture_with_links(LINKS);
		rng_init(&w->r, seed);
		for (unsigned i = 1; i <= 1500; i++) {
			world_step(w);
			if (i % 50 == 0)
				world_check(w);
		}
		fixture_free(w->f);
		free(w);
	}
}
