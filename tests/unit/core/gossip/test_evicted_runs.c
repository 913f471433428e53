#include "story.h"

#include "core/stream.h"
#include "transcript.h"

#define AWAY_MS 60000 /* the consumer was up to date this long ago */

/* A node that resumes from an earlier run, with that many neighbors. */
static struct fixture *fixture_back(unsigned links)
{
	struct fixture *f = fixture_new(1);
	struct node_options o = { .config = &f->config,
				  .self = number_id(SELF),
				  .taken_since = 1,
				  .taken_ms = f->now - AWAY_MS };

	node_free(f->node);
	f->node = node_new(&o);
	assert_non_null(f->node);
	join(f, NULL, 0);
	for (unsigned i = 1; i <= links; i++)
		link_up(f, i);
	return f;
}

#define UNSURE (UINT64_MAX - 1) /* it does not know what it has evicted */

/* The neighbor sends its inventory, and the age of its latest eviction (0:
 * none). */
static void tell_gone(struct fixture *f, uint8_t slot, uint64_t gone_ms,
		      bool more)
{
	struct range r = { other_run(1), 1, 1 };
	struct message m = { .type = MSG_HAVE };

	m.have.ranges = (struct range_list){ &r, 1 };
	m.have.all = true;
	m.have.more = more;
	m.have.says_gone = gone_ms != 0;
	m.have.gone_ms = gone_ms != UNSURE ? gone_ms : 0;
	hear(f, slot, &m);
}

static void check_missed(struct fixture *f, bool missed)
{
	assert_int_equal(tick_heard_until(f, EF_MISSED, 3000), missed);
	assert_false(tick_heard_until(f, EF_MISSED, 60000)); /* once */
}

/* The eviction age that each of three neighbors reports; 0: none was evicted;
 * NONE: no report. */
#define NONE UINT64_MAX

static const struct {
	uint64_t gone_ms[3];
	bool missed;
} rows[] = {
	{ { 10, 10, 10 }, true },
	{ { 10, 10, NONE }, true },   /* a newcomer without anything */
	{ { 10, UNSURE, 10 }, true }, /* one that came just now */
	{ { UNSURE, UNSURE, UNSURE }, false },
	{ { 10, 10, 0 }, false },              /* one has all */
	{ { 10, AWAY_MS + 1000, 10 }, false }, /* from before the end */
	{ { AWAY_MS - 500, 10, 10 }, false },  /* on its way then */
	{ { AWAY_MS - 1500, 10, 10 }, true },
	{ { NONE, NONE, NONE }, false },
	{ { SEQ_MAX, SEQ_MAX, SEQ_MAX }, false },
};

TEST(the_user_missed_what_is_gone_at_all_neighbors)
{
	EACH_ROW (i, rows) {
		struct fixture *f = fixture_back(3);

		for (uint8_t slot = 0; slot < 3; slot++)
			if (rows[i].gone_ms[slot] != NONE)
				tell_gone(f, slot, rows[i].gone_ms[slot],
					  false);
		check_missed(f, rows[i].missed);
		fixture_free(f);
	}
}

TEST(it_is_told_from_when_to_when)
{
	struct fixture *f = fixture_back(1);
	int64_t now = f->now;

	tell_gone(f, 0, 10000, false);
	assert_true(tick_until(f, EF_MISSED, 3000));
	assert_int_equal(effect_one(f, EF_MISSED)->missed.from_ms,
			 now - AWAY_MS);
	assert_int_equal(effect_one(f, EF_MISSED)->missed.to_ms, now - 10000);
	fixture_free(f);
}

TEST(a_long_list_is_heard_to_its_end)
{
	struct fixture *f = fixture_back(2);

	tell_gone(f, 0, 10, false);
	tell_gone(f, 1, 0, true);
	assert_false(tick_heard_until(f, EF_MISSED, 5000));
	tell_gone(f, 1, 10, false);
	check_missed(f, true);
	fixture_free(f);
}

TEST(nobody_without_a_past_misses_anything)
{
	struct fixture *f = fixture_with_links(1);

	tell_gone(f, 0, 10, false);
	check_missed(f, false);
	fixture_free(f);
}

TEST(a_running_consumer_learns_of_runs_that_came_and_went_in_an_outage)
{
	for (int during = 0; during < 2; during++) {
		struct fixture *f = fixture_with_links(1);
		struct cursor c = { .put = transcribe, .since_ms = f->now };

		play(f, "pass 2000");
		node_read(f->node, f->now, &c);
		assert_transcript("current");
		play(f, "0 drops; jump 60000");
		tell_gone(f, link_up(f, 7), during ? 50000 : 70000, false);
		play(f, "0 sends a1; pass 6000");
		node_follow(f->node, f->now, &c, &f->fx);
		node_read(f->node, f->now, &c);
		assert_transcript(during ? "behind current" : "");
		assert_int_equal(f->node->g.store.unnamed_ms > c.since_ms,
				 during);
		fixture_free(f);
	}
}

TEST(each_outage_begins_when_the_last_neighbor_was_heard)
{
	struct fixture *f = fixture_with_links(1);

	for (unsigned i = 0; i < 2; i++) {
		play(f, "pass 2000; jump 30000");
		tell_gone(f, 0, 0, false);
		play(f, "0 drops; jump 60000");
		tell_gone(f, link_up(f, 7 + i), 70000, false);
		play(f, "pass 2000");
		assert_int_equal(f->node->g.evicted_runs.revision, 0);
	}
	fixture_free(f);
}

/* --- the node's own reports ---------------------------------------------- */

static uint64_t told_gone(struct fixture *f)
{
	uint8_t slot = link_up(f, 50 + links_count(&f->node->n));
	size_t last = said_count(f, slot, MSG_HAVE) - 1;
	const struct msg_have *m = &said_to(f, slot, MSG_HAVE, last)->have;

	assert_true(m->all);
	assert_false(m->more);
	return m->says_gone ? m->gone_ms : NONE;
}

/* An evicted run is named by its ages for as long as it has a record. */
TEST(a_full_store_says_when_the_newest_came_of_what_it_cannot_name)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.store_messages = 3;
	f->config.gossip.runs_max = 4;
	fixture_relink(f, 1);
	play(f, "pass 2000; 0 sends a1; jump 1000; 0 sends b1 c1 d1; jump 500");
	assert_int_equal(told_gone(f), NONE);
	assert_int_equal(said_to(f, 1, MSG_HAVE, 0)->have.ages.n, 4);
	play(f, "0 sends e1");
	assert_int_equal(told_gone(f), 1500);
	fixture_free(f);
}

TEST(a_newcomer_says_what_was_gone_before_it_came)
{
	struct fixture *f = fixture_with_links(2);
	int64_t begun = f->now;

	tell_gone(f, 0, 70000, false);
	tell_gone(f, 1, 5, false); /* it may have dropped what is here */
	play(f, "0 sends a1 recovery");
	assert_int_equal(told_gone(f), 0); /* it does not know yet */
	play(f, "pass 2000");
	assert_int_equal(told_gone(f), 70000 + f->now - begun);
	fixture_free(f);
}

TEST(a_peer_that_was_alone_tells_its_first_neighbor_what_is_gone)
{
	struct fixture *f = fixture_with_links(0);

	store_note_unnamed(&f->node->g.store, f->now);
	play(f, "publish; pass 20000");
	assert_int_equal(told_gone(f), 20000);
	fixture_free(f);
}

TEST(no_age_is_too_large_to_be_said)
{
	struct fixture *f = fixture_with_links(1);

	tell_gone(f, 0, SEQ_MAX, false);
	play(f, "0 sends a1 recovery; pass 2000");
	assert_int_equal(told_gone(f), SEQ_MAX);
	fixture_free(f);
}
