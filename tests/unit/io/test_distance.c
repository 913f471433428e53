#include "io/transport/distance.h"

#include "test.h"

static const struct config_seed near = { .name = "near" },
				far = { .name = "far" };

static void measure(int64_t near_ms, int64_t far_ms, int64_t reported_ms)
{
	distance_note_seed(&far, far_ms);
	distance_note_seed(&near, near_ms);
	distance_note(reported_ms);
}

TEST(a_lan_adds_nothing)
{
	measure(0, 9, 3);
	assert_int_equal(distance_ms(8), 0);
	assert_int_equal(distance_connect_ms(8), 0);
}

TEST(a_near_seed_does_not_hide_a_distant_one)
{
	measure(20, 300, 0);
	assert_int_equal(distance_ms(4), 1200);
	assert_int_equal(distance_connect_ms(4), 2200);
}

TEST(the_latest_round_trip_to_a_seed_counts)
{
	measure(20, 300, 0);
	distance_note_seed(&far, 80);
	assert_int_equal(distance_ms(1), 80);
	distance_note_seed(&far, 0);
	assert_int_equal(distance_ms(1), 20);
}

TEST(a_client_knows_the_distance_of_its_daemon)
{
	measure(20, 0, 650);
	assert_int_equal(distance_ms(1), 650);
	distance_note(0);
	assert_int_equal(distance_ms(1), 20);
}

TEST(a_full_queue_counts_only_up_to_a_limit)
{
	measure(0, 60000, 0);
	assert_int_equal(distance_ms(1), 2000);
}
