/* The time in which half a store arrives. */
#include "story.h"

#define HOUR INT64_C(3600000)
#define DAY (24 * HOUR)

static struct fixture *fixture_with_store(uint64_t messages)
{
	struct fixture *f = fixture_with_links(1);

	f->config.gossip.keeps_all = true;
	f->node->g.store.count_max = messages;
	return f;
}

static void arrive(struct fixture *f, int first, int last, int pause_ms)
{
	for (int seq = first; seq <= last; seq++)
		play(f, "0 sends a%d; jump %d", seq, pause_ms);
}

static int64_t window(const struct fixture *f)
{
	return node_window_ms(f->node, f->now);
}

TEST(it_is_unknown_at_first_and_then_extrapolated)
{
	struct fixture *f = fixture_with_store(1000);

	assert_int_equal(window(f), -1);
	arrive(f, 1, 30, 1000);
	assert_int_equal(window(f), -1);
	arrive(f, 31, 40, 1000);
	assert_in_range(window(f), 480000, 501000);
	fixture_free(f);
}

TEST(a_slow_network_gets_max_age_but_not_from_a_few_messages)
{
	struct fixture *f = fixture_with_store(100000);

	arrive(f, 1, 9, HOUR);
	assert_int_equal(window(f), -1);
	arrive(f, 10, 10, HOUR);
	assert_int_equal(window(f), 30 * DAY);
	fixture_free(f);
}

TEST(it_follows_the_last_half_of_a_full_store)
{
	struct fixture *f = fixture_with_store(1000);

	arrive(f, 1, 3000, 1000);
	assert_in_range(window(f), 490000, 502000);
	arrive(f, 3001, 3510, 10);
	assert_in_range(window(f), 4900, 5100);
	fixture_free(f);
}

TEST(large_messages_count_by_their_size)
{
	struct fixture *f = fixture_with_store(100000);

	f->node->g.store.bytes_max = 1000000;
	play(f, "size 9800");
	arrive(f, 1, 300, 1000);
	assert_in_range(window(f), 48000, 51000);
	fixture_free(f);
}

TEST(it_never_exceeds_the_life_of_a_quiet_publishers_message)
{
	static const int pauses_ms[] = { 10, 1000, 60000 };

	for (size_t i = 0; i < 3; i++) {
		struct fixture *f = fixture_with_store(200);
		struct identity b = other_run(2);
		int64_t promised_ms, published_ms;
		int seq = 300;

		arrive(f, 1, seq, pauses_ms[i]);
		promised_ms = window(f);
		published_ms = f->now;
		play(f, "0 sends b1");
		while (f->now - published_ms <= promised_ms) {
			assert_non_null(store_find(
				origins_find(&f->node->g.origins, &b), 1));
			assert_non_null(
				store_find(f->node->g.store.heap[0], 300));
			seq++;
			arrive(f, seq, seq, pauses_ms[i]);
		}
		assert_in_range(seq, 395, 405);
		fixture_free(f);
	}
}

TEST(a_quiet_beginning_does_not_hide_the_present_rate)
{
	struct fixture *f = fixture_with_store(10000);

	arrive(f, 1, 100, 5 * HOUR);
	arrive(f, 101, 1000, 10000);
	assert_in_range(window(f), 49000000, 50100000);
	fixture_free(f);
}

TEST(old_messages_that_arrive_late_count_by_their_age)
{
	struct fixture *f = fixture_with_store(1000);

	arrive(f, 1, 600, 1000);
	for (int seq = 1; seq <= 300; seq++) {
		play(f, "0 sends b%d", seq);
		f->node->g.store.first->prev->came.at_ms -= DAY;
	}
	assert_in_range(window(f), 490000, 505000);
	fixture_free(f);
}

TEST(what_a_quiet_run_left_long_ago_does_not_count)
{
	struct fixture *f = fixture_with_store(2000);

	for (int seq = 1; seq <= 600; seq++)
		play(f, "0 sends b%d; jump 60000", seq);
	arrive(f, 1, 6000, 1000);
	assert_in_range(window(f), 980000, 1002000);
	fixture_free(f);
}
