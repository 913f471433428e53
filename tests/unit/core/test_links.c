#include "node_fixture.h"

/* Links without a shell: straight into the table. */
static uint8_t add(struct fixture *f, unsigned number, bool dialed)
{
	struct step s = fixture_step(f);
	struct identity id = number_id(number);

	return link_add(&s, &id, NULL, dialed, 5, NULL);
}

TEST(links_take_the_first_free_slot_while_there_is_one)
{
	struct fixture *f = fixture_new(1);
	struct step s = fixture_step(f);
	struct addr a = number_addr(2);
	const struct effect *e;

	for (unsigned i = 0; i < LINK_SLOTS; i++)
		assert_int_equal(add(f, i, i % 2), i);
	assert_int_equal(add(f, LINK_SLOTS, true), LINK_NONE);
	assert_int_equal(links_up(&f->node->n), 0xffff);
	assert_int_equal(links_dialed(&f->node->n), LINK_SLOTS / 2);
	assert_int_equal(links_by_addr(&f->node->n, &a), 2);
	link_remove(&s, 2, UNLINK_BYE_SENT, BYE_ROTATE);
	e = effect_one(f, EF_UNLINK);
	assert_int_equal(e->link, 2);
	assert_int_equal(e->unlink.cause, UNLINK_BYE_SENT);
	assert_int_equal(e->unlink.bye, BYE_ROTATE);
	assert_int_equal(links_by_addr(&f->node->n, &a), LINK_NONE);
	assert_int_equal(links_count(&f->node->n), LINK_SLOTS - 1);
	assert_int_equal(add(f, 99, false), 2);
	fixture_free(f);
}

TEST(a_link_starts_with_what_the_handshake_told)
{
	struct fixture *f = fixture_new(1);
	struct neighbor out[LINK_SLOTS];

	add(f, 1, true);
	assert_int_equal(node_neighbors(f->node, out), 1);
	assert_int_equal(out[0].neighbors, 5);
	assert_int_equal(out[0].since_ms, f->now);
	assert_int_equal(out[0].heard_ms, f->now);
	assert_int_equal(out[0].rtt_ms, -1);
	assert_true(out[0].dialed);
	fixture_free(f);
}

TEST(a_set_of_links_is_one_bit_a_slot)
{
	assert_int_equal(link_bit(0), 1);
	assert_int_equal(link_bit(15), 0x8000);
	assert_int_equal(link_bit(16), 0);
	assert_int_equal(link_bit(LINK_NONE), 0);
}
