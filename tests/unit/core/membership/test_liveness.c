/* Who is silent, and who only seems so (R13). */
#include "story.h"

/* Four neighbors, so that nothing is repaired meanwhile, and no renewal. */
static struct fixture *fixture_quiet(void)
{
	struct fixture *f = fixture_with_links(4);

	f->node->m.overlay.repair_ms = NEVER_MS;
	f->node->m.registration.renew_ms = INT64_MAX / 2;
	return f;
}

static void heard_from(struct fixture *f, uint8_t first)
{
	for (uint8_t i = first; i < 4; i++)
		link_event(f, i, EV_HEARD);
}

static void checked(struct fixture *f, uint8_t slot, bool bytes_wait)
{
	step(f, &(struct event){ .kind = EV_CHECKED,
				 .link = slot,
				 .bytes_wait = bytes_wait });
}

/* --- questions and answers ----------------------------------------------- */

/* And the silent again, as long as nothing comes. */
TEST(the_silent_are_asked_every_five_seconds_others_every_thirty)
{
	struct fixture *f = fixture_quiet();
	uint64_t last = 0;

	for (int i = 1; i <= 2; i++) {
		assert_true(tick_until(f, EF_SAY, 6000));
		assert_int_equal(f->now, START_MS + i * 5000);
		assert_int_equal(effect_count(f, EF_SAY), 4);
	}
	fixture_relink(f, 4);
	f->node->m.overlay.repair_ms = NEVER_MS;
	f->node->m.registration.renew_ms = INT64_MAX / 2;
	for (int i = 1; i <= 10; i++) {
		assert_true(tick_heard_until(f, EF_SAY, 40000));
		assert_int_equal(f->now, START_MS + i * 30000);
		for (uint8_t k = 0; k < 4; k++) { /* no nonce twice */
			const struct message *m =
				said_to(f, k, MSG_LIVELINESS, 0);

			assert_true(m->liveliness.nonce > last);
			last = m->liveliness.nonce;
		}
		play(f, "0 answers; 1 answers; 2 answers; 3 answers");
	}
	fixture_free(f);
}

/* Link 0 is pinged after its own ping was answered, the others before. */
TEST(the_end_that_was_pinged_last_or_has_dialed_pings_next)
{
	struct fixture *f = fixture_quiet();
	struct message ping = { .type = MSG_LIVELINESS };
	struct message reply = { .type = MSG_LIVELINESS_REPLY };

	f->node->n.links[1].info.dialed = true;
	assert_true(tick_until(f, EF_SAY, 6000));
	reply.liveliness_reply.nonce = f->node->n.links[0].ping_nonce;
	reply.liveliness_reply.id = number_id(0);
	f->now += 10;
	hear(f, 0, &reply);
	for (uint8_t i = 0; i < 4; i++)
		hear(f, i, &ping);
	assert_true(tick_until(f, EF_SAY, 6000));
	assert_int_equal(f->now, START_MS + 5010 + 4800);
	assert_int_equal(effect_count(f, EF_SAY), 2);
	assert_non_null(said_to(f, 0, MSG_LIVELINESS, 0));
	assert_non_null(said_to(f, 1, MSG_LIVELINESS, 0));
	/* No end ever waits for longer than the interval. */
	assert_true(tick_until(f, EF_SAY, 6000));
	assert_int_equal(f->now, START_MS + 5010 + 5000);
	assert_int_equal(effect_count(f, EF_SAY), 2);
	fixture_free(f);
}

TEST(a_question_is_answered_with_its_nonce_and_who_i_am)
{
	struct fixture *f = fixture_quiet();
	struct message m = { .type = MSG_LIVELINESS, .liveliness = { 4711 } };
	const struct msg_liveliness_reply *r;

	hear(f, 2, &m);
	r = &said_to(f, 2, MSG_LIVELINESS_REPLY, 0)->liveliness_reply;
	assert_int_equal(r->nonce, 4711);
	assert_int_equal(r->neighbors, 4);
	assert_true(identity_equal(&r->id, node_self(f->node)));
	fixture_free(f);
}

/* An answer to nothing, or a second one, tells no time. */
TEST(an_answer_tells_the_time_and_the_neighbors)
{
	static const struct {
		int64_t after_ms;
		unsigned wrong; /* added to the nonce */
		uint64_t neighbors;
		int64_t rtt_ms; /* as it is known afterwards */
	} rows[] = {
		{ 80, 1, 11, -1 },
		{ 0, 0, 11, 80 },
		{ 1000, 0, 3, 80 },
		{ 160, 0, 3, 90 }, /* to the next question; smoothed by 1/8 */
	};
	struct fixture *f = fixture_quiet();
	struct neighbor *l = &f->node->n.links[1].info;
	struct message m = { .type = MSG_LIVELINESS_REPLY };
	uint64_t nonce = 0;

	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		if (i == 0 || i == 3) {
			do
				assert_true(tick_until(f, EF_SAY, 6000));
			while (said_to(f, 1, MSG_LIVELINESS, 0) == NULL);
			nonce = said_to(f, 1, MSG_LIVELINESS, 0)
					->liveliness.nonce;
		}
		f->now += rows[i].after_ms;
		m.liveliness_reply = (struct msg_liveliness_reply){
			.nonce = nonce + rows[i].wrong,
			.id = number_id(1),
			.neighbors = rows[i].neighbors
		};
		hear(f, 1, &m);
		assert_int_equal(l->rtt_ms, rows[i].rtt_ms);
		assert_int_equal(l->neighbors, rows[i].neighbors);
	}
	fixture_free(f);
}

/* --- silence ------------------------------------------------------------- */

TEST(fifteen_seconds_of_silence_are_checked_then_death)
{
	struct fixture *f = fixture_quiet();

	f->now += 1000;
	heard_from(f, 1);
	assert_true(tick_until(f, EF_CHECK, 20000));
	assert_int_equal(f->now, START_MS + 15000);
	assert_int_equal(effect_one(f, EF_CHECK)->link, 0);
	assert_int_equal(links_count(&f->node->n), 4);
	checked(f, 0, false);
	assert_int_equal(effect_one(f, EF_UNLINK)->link, 0);
	assert_int_equal(effect_one(f, EF_UNLINK)->unlink.cause, UNLINK_SILENT);
	assert_true(tick_until(f, EF_DEATH, 300));
	assert_int_equal(effect_one(f, EF_DEATH)->death.death.reason,
			 DEATH_SILENT);
	fixture_free(f);
}

/* They wait in the kernel, or come before the check is answered; or the slot
 * was given to somebody else meanwhile. */
TEST(bytes_are_a_sign_of_life)
{
	struct fixture *f = fixture_quiet();

	assert_true(tick_until(f, EF_CHECK, 20000));
	assert_int_equal(effect_count(f, EF_CHECK), 4);
	for (uint8_t i = 0; i < 4; i++)
		checked(f, i, true);
	assert_false(tick_until(f, EF_CHECK, 14000));
	assert_true(tick_until(f, EF_CHECK, 1000));
	hear_bye(f, 0);
	assert_int_equal(link_up(f, 50), 0);
	heard_from(f, 1);
	for (uint8_t i = 0; i < 4; i++)
		checked(f, i, false);
	assert_int_equal(links_count(&f->node->n), 4);
	fixture_free(f);
}

TEST(an_unanswered_check_is_repeated_every_second_and_pings_continue)
{
	struct fixture *f = fixture_quiet();

	for (int i = 0; i < 3; i++) {
		assert_true(tick_until(f, EF_CHECK, 20000));
		assert_int_equal(f->now, START_MS + 15000 + i * 1000);
	}
	assert_true(tick_until(f, EF_SAY, 5000));
	checked(f, 0, false);
	assert_int_equal(effect_one(f, EF_UNLINK)->unlink.heard_ms, START_MS);
	fixture_free(f);
}

TEST(any_frame_is_a_sign_of_life)
{
	struct fixture *f = fixture_quiet();
	struct message control = { .type = MSG_GET_PEER_LIST };
	struct letter l =
		letter_new(&(struct identity){ 1, number_addr(9) }, 1, "text");

	f->now += 9000;
	hear_letter(f, 0, &l);
	hear_letter(f, 1, &l); /* which is not new */
	hear(f, 2, &control);
	assert_true(tick_until(f, EF_CHECK, 6000));
	assert_int_equal(effect_one(f, EF_CHECK)->link, 3);
	letter_free(&l);
	fixture_free(f);
}

/* --- R13: being late oneself --------------------------------------------- */

TEST(who_slept_accuses_nobody)
{
	struct fixture *f = fixture_quiet();

	assert_true(tick_until(f, EF_SAY, 6000));
	f->now += 60000;
	step_kind(f, EV_TICK);
	assert_int_equal(effect_count(f, EF_CHECK), 0);
	assert_int_equal(effect_count(f, EF_UNLINK), 0);
	/* And it registers again: others may have taken it for dead. */
	assert_int_equal(effect_one(f, EF_SEED)->seed.question, ASK_REGISTER);
	assert_false(tick_until(f, EF_CHECK, 14999));
	assert_true(tick_until(f, EF_CHECK, 1));
	fixture_free(f);
}

TEST(a_little_late_is_not_asleep)
{
	struct fixture *f = fixture_quiet();

	f->now += 15000; /* three intervals: two late */
	step_kind(f, EV_TICK);
	assert_int_equal(effect_count(f, EF_CHECK), 4);
	fixture_free(f);
}

/* --- slow lines ---------------------------------------------------------- */

TEST(a_late_answer_counts_unless_the_outbox_has_overflowed)
{
	struct fixture *f = fixture_quiet();
	const struct link_state *l = f->node->n.links;
	uint64_t late, dropped;

	assert_true(tick_until(f, EF_SAY, 6000));
	late = l[0].ping_nonce;
	dropped = l[1].ping_nonce;
	play(f, "1 full");
	assert_true(wait_said(f, MSG_LIVELINESS, 31000));
	assert_int_equal(l[0].ping_nonce, late);
	assert_int_not_equal(l[1].ping_nonce, dropped);
	fixture_free(f);
}

TEST(a_receiver_on_a_full_line_sends_signs_of_life)
{
	struct fixture *f = fixture_quiet();

	link_event(f, 0, EV_MUTE);
	assert_non_null(said_to(f, 0, MSG_LIVELINESS_REPLY, 0));
	assert_true(tick_until(f, EF_SAY, 6000));
	play(f, "jump 4000; 0 trickles");
	assert_true(tick_until(f, EF_SAY, 1000));
	assert_null(said(f, MSG_LIVELINESS));
	assert_non_null(said_to(f, 1, MSG_LIVELINESS_REPLY, 0));
	fixture_free(f);
}
