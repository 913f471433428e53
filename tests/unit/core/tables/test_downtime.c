#include "core/tables/downtime.h"

#include "test.h"

TEST(age_leaves_out_the_downtime_since)
{
	struct downtimes d = { 0 };

	downtimes_add(&d, (struct downtime){ 100, 200, 0 });
	downtimes_add(&d, (struct downtime){ 300, 350, 0 });
	assert_int_equal(downtimes_proven_age(&d, 0, 400), 250);
	assert_int_equal(downtimes_proven_age(&d, 150, 400), 150);
	assert_int_equal(downtimes_proven_age(&d, 360, 400), 40);
	assert_int_equal(downtimes_proven_age(&d, 500, 400), 0);
}

TEST(full_list_never_overstates_an_age)
{
	struct downtimes d = { 0 };

	for (int64_t i = 0; i < 100; i++)
		downtimes_add(&d, (struct downtime){ 10 * i, 10 * i + 9, 0 });
	assert_int_equal(d.n, DOWNTIMES_MAX);
	assert_in_range(downtimes_proven_age(&d, 0, 1000), DOWNTIMES_MAX, 100);
}

TEST(clock_that_goes_back_refutes_the_latest_downtime_first)
{
	struct downtimes d = { 0 };

	downtimes_add(&d, (struct downtime){ 100, 200, 0 });
	downtimes_add(&d, (struct downtime){ 300, 350, 0 });
	downtimes_on_clock_set_back(&d, -500);
	assert_int_equal(downtimes_to_node_time(&d, 150), 150);
	downtimes_on_clock_set_back(&d, 80);
	assert_int_equal(downtimes_to_node_time(&d, 360), 360);
	assert_int_equal(downtimes_to_node_time(&d, 340), 290);
	assert_int_equal(downtimes_to_node_time(&d, 170), 90);
}
