#include "ages_fixture.h"

#include "base/rng.h"

/* --- R8: receiving ------------------------------------------------------- */

/* Who is not sent it hears of it; who brought it, neither. */
STORY(a_new_message_is_delivered_and_goes_to_all_others, 4,
      "1 grafts all; 2 sends a5; sent 01 plain; count delivered 1;"
      "count forwarded 1; by 100 tell 3 a5; no tell 012; count tells 1");

STORY(the_only_neighbor_gets_nothing_back, 1,
      "0 sends a1; sent none; count forwarded 0; quiet 1000 tell");

TEST(it_goes_on_byte_for_byte_a_hop_further)
{
	static const uint8_t came[] = { 0, 7, 254, 255 };
	static const uint8_t goes[] = { 1, 8, 255, 255 };
	struct fixture *f = fixture_with_links(2);
	struct identity from = other_run(1);

	for (size_t i = 0; i < COUNT_OF(came); i++) {
		struct letter l = letter_new(&from, i + 1, "text");
		const struct effect *e;

		hear_letter_as(f, 1, &l, 0, came[i]);
		e = effect_one(f, EF_SEND);
		assert_ptr_equal(e->send.v.batch, l.batch);
		assert_int_equal(e->send.hops, goes[i]);
		letter_free(&l);
	}
	play(f, "publish");
	assert_int_equal(effect_one(f, EF_SEND)->send.hops, 0);
	fixture_free(f);
}

/* Whoever only heard of it would ask for it in vain. */
TEST(what_the_store_cannot_hold_is_sent_to_all_others)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.store_bytes = 1000;
	f->config.gossip.history_bytes = 0;
	fixture_relink(f, 4);
	play_all(f, "2 sends a4; sent 0; size 1000; 2 sends a5; sent 013;"
		    "by 1000 tell 1 a4; tell 3 a4");
}

STORY(spread_is_passed_on_and_recovery_is_not, 2,
      "0 sends a1 spread; sent 1 spread; 0 sends a2 recovery; sent 1 plain;"
      "count recovered 1");

/* One flag would let a member flood the network with all it says. */
STORY(only_a_first_message_is_spread, 4,
      "3 sends a2 spread; sent 0 plain; 3 sends a50 spread; sent 0 plain;"
      "3 sends a1 spread recovery; sent 012 spread");

/* It is news all the same, but says nothing about who is fed by whom. */
STORY(a_recovery_that_nobody_asked_for_is_only_a_message, 3,
      "2 sends a1 a3 a5 a7 a9 recovery; sent 0; 1 sends a10; sent 0;"
      "count recovered 5; quiet 30000 ask");

STORY(a_copy_is_dropped_whoever_sends_it, 3,
      "0 sends a1; 0 sends a1 known; sent none; 1 sends a1 known; sent none;"
      "2 sends a1 known; sent none; count duplicates 3; count held 1;"
      "count delivered 1");

STORY(another_text_under_a_known_name_is_a_conflict, 2,
      "0 sends a3; size 5; 1 sends a3 known; silence; count conflicts 1;"
      "count duplicates 0");

STORY(my_own_message_coming_back_is_a_copy, 2,
      "publish; 1 sends me1 known; sent none; count duplicates 1;"
      "count conflicts 0");

/* A forgery does not keep the node's own first message from being noted. */
STORY(nobody_else_speaks_in_my_name, 2,
      "0 sends me1 refused; silence; publish; size 5; 0 sends me1 refused;"
      "silence; count conflicts 2; size 0; 0 sends me1 known;"
      "count duplicates 1");

/* A link that said Bye is read to its end. A copy has nobody to be told off. */
STORY(what_was_sent_before_a_bye_still_counts, 2,
      "- sends a1; sent 0; - asks a1; silence; - sends a5;"
      "by 100 tell 1 a1 a5; no tell 0;"
      "- sends a1 known; silence");

TEST(of_too_many_runs_the_idle_one_goes_with_its_messages)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.runs_max = 3;
	fixture_relink(f, 1);
	play_all(f, "publish; 0 sends a1 b1 a2; count held 4;"
		    "0 sends c1; count held 4; count records 3;" /* b goes */
		    "0 sends c2-39; 0 sends a1 me1 known; count conflicts 0;"
		    "0 sends b1 known; 0 sends b2; count conflicts 0");
}

/* Many copies in any order, of which the store holds few. */
TEST(random_messages_are_delivered_exactly_once)
{
	enum { RUNS = 5, SEQS = 400 };
	bool got[RUNS][SEQS] = { { false } };
	struct fixture *f = fixture_new(1);
	struct rng r;

	f->config.gossip.store_messages = 50;
	fixture_relink(f, 3);
	rng_init(&r, 5);
	for (unsigned i = 0; i < 8000; i++) {
		unsigned run = (unsigned)rng_below(&r, RUNS);
		uint64_t seq = 1 + rng_below(&r, SEQS - 1);
		struct identity from = other_run(run);

		assert_int_equal(hear_new(f, (uint8_t)(i % 3), &from, seq),
				 !got[run][seq]);
		got[run][seq] = true;
	}
	play_all(f, "count conflicts 0");
}

/* tree = no. */
TEST(without_trees_every_link_is_sent_everything)
{
	struct fixture *f = fixture_new(1);

	f->config.gossip.tree = false;
	fixture_relink(f, 4);
	play_all(f, "2 sends a1; sent 013; 1 sends a1 known; silence;"
		    "1 prunes a; 2 sends a2; sent 013; publish; sent 0123;"
		    "slow; no prune; 0 drops; no graft; count grafts 0");
}

/* --- publishing ---------------------------------------------------------- */

STORY(what_is_published_first_is_spread_to_every_neighbor, 3,
      "publish; sent 012 spread; count held 1; count delivered 0;"
      "publish; sent 012 plain");

STORY(who_has_no_neighbor_publishes_for_later, 0,
      "publish; silence; count held 1");

/* It goes to the link that is eager for all, and the others hear of it. */
TEST(a_first_message_of_more_than_16_kib_is_not_spread)
{
	struct fixture *f = fixture_with_links(3);
	struct letter empty = letter_new(node_self(f->node), 1, "");
	unsigned room = SPREAD_BYTES - batch_body_bytes(empty.batch, 1);

	letter_free(&empty);
	play(f, "size %u; publish; sent 012 spread", room);
	fixture_relink(f, 3);
	play(f, "size %u; publish; sent 0 plain", room + 1);
	play_all(f, "by 100 tell 1 me1; tell 2 me1");
}

/* --- memory runs out ----------------------------------------------------- */

/* Each allocation it takes fails in turn. */
TEST(what_finds_no_memory_is_not_published_and_may_be_again)
{
	long left = 0, failed;

	do {
		struct fixture *f = fixture_with_links(1);
		struct letter l = letter_new(node_self(f->node), 1, "mine");

		scarce_after(left++, false);
		publish_batch(f, l.batch);
		failed = scarce_end();
		if (node_next_seq(f->node) == 1) {
			assert_int_equal(stats(f).starved, 1);
			publish_batch(f, l.batch);
		}
		letter_free(&l);
		assert_int_equal(node_next_seq(f->node), 2);
		play_all(f, "count held 1");
	} while (failed > 0);
	assert_true(left > 4);
}

/* Nobody tells twice what it has: who was sent it and had no memory asks. */
TEST(what_finds_no_memory_when_it_comes_is_asked_for)
{
	struct identity a = other_run(1);
	unsigned asked = 0;
	long left = 0, failed;

	do {
		struct fixture *f = fixture_with_links(1);
		struct letter l = letter_new(&a, 1, "");

		scarce_after(left++, false);
		hear_letter(f, 0, &l);
		failed = scarce_end();
		letter_free(&l);
		if (effect_count(f, EF_DELIVER) == 0) {
			assert_int_equal(stats(f).starved, 1);
			play(f, "by 60000 ask 0 a1; 0 sends a1 recovery");
			asked++;
		}
		play_all(f, "count delivered 1");
	} while (failed > 0);
	assert_true(asked > 2);
}

/* --- R18: who signs ------------------------------------------------------ */

/* What others say in its name is still to come. */
STORY(a_run_that_signs_is_one_keys, 2,
      "0 sends a1 byA; 0 sends a2 byB refused; sent none;"
      "0 sends a2 refused; sent none; count impostors 2;"
      "1 sends a2 byA; count conflicts 0");

STORY(who_is_quicker_without_a_signature_silences_nobody, 2,
      "0 sends a1-3; 1 sends a1-3 byA; sent 0; 0 sends a4 refused;"
      "0 sends a4 byB refused; count held 3");

/* Signed copies of what was known may be played again by somebody who wants
 * his own words forgotten, and shown anew. */
TEST(what_was_known_before_stays_known)
{
	static const char *const ways[] = {
		"0 sends a5; 0 sends a5 byA; 0 sends a2 byA known;"
		"0 sends a4 byA",
		"0 sends a5; 0 sends a2 byA known; 0 sends a5 refused;"
		"0 sends a5 byA",
	};

	for (size_t i = 0; i < COUNT_OF(ways); i++) {
		struct fixture *f = fixture_new(1);

		f->config.gossip.catch_up = false;
		fixture_relink(f, 1);
		hear_stamp(f, 3, -500, 0);
		play_all(f, ways[i]);
	}
}

/* Its neighbors may not look at signatures, and offer it on and on. */
STORY(what_is_refused_is_asked_of_each_neighbor_once, 2,
      "0 sends a1 byA; 0 has a2; 1 has a2; by 300 ask x a2;"
      "x sends a2 byB refused; ask y a2; y sends a2 byB refused;"
      "quiet 60000 ask; count wants 0; 0 sends a2 byA");

/* By the reader, which checks signatures. */
TEST(so_is_what_was_refused_before)
{
	struct fixture *f = fixture_with_links(1);
	struct identity from = other_run(1);
	struct letter l = letter_new(&from, 2, "never said");

	play(f, "0 sends a1; 0 has a2; by 300 ask 0 a2");
	step(f, &(struct event){ .kind = EV_MESSAGES,
				 .messages = { .v = batch_all(l.batch),
					       .refused = true } });
	letter_free(&l);
	play_all(f, "silence; quiet 60000 ask; count wants 0; 0 sends a2");
}

/* Link 1 proved by key A that it is run a. */
static struct fixture *fixture_with_proof(void)
{
	struct fixture *f = fixture_with_links(1);
	struct msg_peer_request m = { .id = other_run(1), .neighbors = 8 };

	step(f, &(struct event){ .kind = EV_REQUEST,
				 .request = { .conn = ++f->conns,
					      .from = m.id.addr,
					      .request = &m,
					      .key = KEY_A } });
	assert_int_equal(effect_one(f, EF_VERDICT)->link, 1);
	return f;
}

/* Nor does anybody else get its place, also not at once (R3). */
TEST(a_neighbor_that_proved_itself_needs_no_first_word)
{
	struct fixture *f = fixture_with_proof();
	struct identity id = other_run(1);

	play(f, "0 sends a1 byB refused; 0 sends a1 byA");
	assert_int_equal(request(f, &id), LINK_NONE);
	assert_int_equal(verdict(f), PEER_DUPLICATE);
	fixture_free(f);
}

/* It has a key, and does not sign with it. */
TEST(nobody_signs_for_a_neighbor_that_does_not)
{
	play_all(fixture_with_proof(), "0 sends a1 byB refused; 1 sends a1;"
				       "0 sends a2 byB refused; 1 sends a2");
}
