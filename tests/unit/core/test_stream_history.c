/* When a cursor says that history is still to come. */
#include "core/stream.h"

#include "ages_fixture.h"

static struct fixture *f;
static struct cursor cursor;

static void discard(void *ctx, const struct sub_event *e)
{
	(void)ctx;
	(void)e;
}

static int set_up(void **state)
{
	(void)state;
	f = fixture_with_links(1);
	cursor = (struct cursor){ .put = discard, .since_ms = START_MS };
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	fixture_free(f);
	return 0;
}

#define HISTORY_TEST(name) TEST_WITH(name, set_up, tear_down)

static bool fetches_after(const char *story)
{
	play(f, "%s", story);
	(void)node_read(f->node, f->now, &cursor);
	return cursor.fetching;
}

HISTORY_TEST(it_lasts_from_a_slow_inventory_to_its_last_message)
{
	assert_false(fetches_after(""));
	assert_true(fetches_after("0 trickles"));
	assert_true(fetches_after("0 holds more"));
	assert_true(fetches_after("0 holds a1-2; 0 sends a1 recovery"));
	assert_false(fetches_after("0 sends a2 recovery"));
}

HISTORY_TEST(live_messages_and_later_inventories_do_not_count)
{
	assert_true(fetches_after("0 holds a1; 0 has b1-9; pass 1500"));
	assert_false(fetches_after("0 sends a1 recovery; 0 trickles"));
	assert_false(fetches_after("0 holds c1"));
}

HISTORY_TEST(only_the_store_as_of_the_start_must_be_read)
{
	assert_true(fetches_after("0 sends a1-100"));
	assert_false(fetches_after("0 sends a101-200"));
}

HISTORY_TEST(a_lost_link_does_not_end_it)
{
	assert_true(fetches_after("0 holds a1"));
	assert_true(fetches_after("0 drops; pass 5000"));
	assert_true(fetches_after("up 7"));
	assert_false(fetches_after("pass 3000")); /* its store is empty */
}

HISTORY_TEST(a_daemon_that_is_cut_off_has_no_more)
{
	assert_true(fetches_after("0 holds a1"));
	cursor.alone = true;
	assert_false(fetches_after("0 drops"));
}

HISTORY_TEST(a_neighbor_cannot_withhold_it_forever)
{
	assert_true(fetches_after("0 holds a1; pass 16000"));
	assert_false(fetches_after("pass 14000"));
	assert_true(cursor.offered);
	assert_false(fetches_after("0 sends a1 recovery"));
	assert_false(cursor.offered);
}

HISTORY_TEST(an_unfinished_inventory_counts_while_it_progresses)
{
	assert_true(fetches_after("0 holds more; pass 20000"));
	assert_true(fetches_after("0 holds more; pass 20000"));
	assert_false(fetches_after("pass 11000"));
}

HISTORY_TEST(a_slow_sender_that_leaves_has_cut_off_nothing)
{
	assert_true(fetches_after("0 trickles"));
	assert_false(fetches_after("0 sends a1; 0 drops"));
}

HISTORY_TEST(what_was_fetched_must_also_be_read)
{
	assert_true(fetches_after("0 holds a1-100"));
	assert_true(fetches_after("0 sends a1-100 recovery"));
	assert_false(fetches_after(""));
}

HISTORY_TEST(messages_that_wait_for_the_disk_do_not_count)
{
	cursor.committed = true;
	assert_false(fetches_after("0 sends a1"));
}
