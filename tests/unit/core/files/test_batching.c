/* How many small files a connection takes, and for how long (R29). */
#include "core/files/batching.h"

#include "test.h"

#include <limits.h>

TEST(only_a_distant_first_attempt_that_nobody_awaits_starts_as_a_batch)
{
	assert_true(batching_starts_at_once(10, 0, false));
	assert_false(batching_starts_at_once(9, 0, false));
	assert_false(batching_starts_at_once(150, 1, false));
	assert_false(batching_starts_at_once(150, 0, true));
}

TEST(only_a_small_unthrottled_upload_far_from_all_neighbors_is_handed_over)
{
	assert_true(batching_hands_over(1, 10, 0));
	assert_true(batching_hands_over(32768, 600, 0));
	assert_false(batching_hands_over(32769, 600, 0));
	assert_false(batching_hands_over(0, 600, 0));
	assert_false(batching_hands_over(20000, 9, 0));
	assert_false(batching_hands_over(20000, 600, 1000000));
}

/* Returns how many of 1,000 files are requested if every nth arrives. */
static unsigned requested(unsigned nth)
{
	unsigned credit = BATCH_FIRST_CREDIT, n = 0;

	while (credit > 0 && n < 1000) {
		credit--;
		if (++n % nth == 0)
			credit = batching_add_credit(credit);
		assert_compare(credit, <=, BATCH_OPEN_MAX);
	}
	return n;
}

TEST(a_batch_ends_if_its_source_lacks_most_files)
{
	assert_int_equal(requested(1), 1000);
	assert_int_equal(requested(2), 1000);
	assert_int_equal(requested(5), 9);
	assert_int_equal(requested(1000), BATCH_FIRST_CREDIT);
}

TEST(the_lowest_address_leads_a_lan_that_has_other_members)
{
	const struct addr lan[] = { { .ip = { [15] = 1 } },
				    { .ip = { [15] = 2 } },
				    { .ip = { [15] = 3 } } };
	const struct addr falling[] = { lan[2], lan[0] };

	assert_int_equal(batching_lan_role(&lan[0], lan, 0), LAN_ALONE);
	assert_int_equal(batching_lan_role(&lan[0], lan, 1), LAN_ALONE);
	assert_int_equal(batching_lan_role(&lan[0], lan, 3), LAN_LEADER);
	assert_int_equal(batching_lan_role(&lan[0], falling, 2), LAN_LEADER);
	assert_int_equal(batching_lan_role(&lan[1], lan, 3), LAN_FOLLOWER);
	assert_int_equal(batching_lan_role(&lan[1], falling, 2), LAN_FOLLOWER);
}

TEST(a_lan_is_asked_less_often_the_more_files_it_has_lacked)
{
	const unsigned rows[][3] = {
		/* role, misses, files */
		{ LAN_ALONE, 0, UINT_MAX }, { LAN_LEADER, 0, 0 },
		{ LAN_LEADER, 1, 6 },       { LAN_LEADER, 3, 126 },
		{ LAN_FOLLOWER, 3, 0 },     { LAN_FOLLOWER, 4, 1 },
		{ LAN_FOLLOWER, 999, 64 },  { LAN_LEADER, 999, 2097150 },
	};

	EACH_ROW (i, rows)
		assert_int_equal(batching_lan_quota((enum lan_role)rows[i][0],
						    rows[i][1]),
				 rows[i][2]);
}

TEST(a_file_without_a_holder_is_requested_ever_less_often)
{
	assert_int_equal(batching_pause_ms(0), 250);
	assert_int_equal(batching_pause_ms(3), 2000);
	assert_int_equal(batching_pause_ms(999), 256000);
}

TEST(only_a_long_batch_looks_for_another_source)
{
	assert_false(batching_wants_second_source(1999, 10, 90));
	assert_true(batching_wants_second_source(2000, 10, 90));
	assert_false(batching_wants_second_source(2000, 90, 10));
	assert_false(batching_wants_new_source(11499, 150, 0));
	assert_true(batching_wants_new_source(11500, 150, 0));
	assert_false(batching_wants_new_source(21499, 150, 1));
}

TEST(only_a_few_small_files_are_synced_side_by_side)
{
	assert_true(batching_syncs_aside(65536, 15));
	assert_false(batching_syncs_aside(65537, 1));
	assert_false(batching_syncs_aside(1, 16));
}

TEST(only_small_files_that_nobody_awaits_share_a_relayed_connection)
{
	assert_true(batching_can_share_conn(BATCH_FILE_BYTES, 1, false));
	assert_true(batching_can_share_conn(1000, 2000, false));
	assert_false(batching_can_share_conn(1000, 2000, true));
	assert_false(batching_can_share_conn(1000, 2001, false));
	assert_false(batching_can_share_conn(BATCH_FILE_BYTES + 1, 1, false));
	assert_false(batching_can_share_conn(BATCH_FILE_BYTES,
					     BATCH_FILE_BYTES + 1, false));
}
