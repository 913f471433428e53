#include "test.h"

#include "map/print.h"

TEST(malformed_and_later_vitals_are_ignored)
{
	static const char *const rows[][2] = {
		{ "", ",,,,,,,,,,,,,,,,,,,,,,,,,," },
		{ "7,,0,5", "7,,0,,,,,,,,,,,,,,,,,,,,,,,," },
		{ "x,-1,1.5,9223372036854775808,2,",
		  ",,,,2,,,,,,,,,,,,,,,,,,,,,," },
		{ ",,,,,,,,,,,,,,,,,1,2,3,a b c;,5,",
		  ",,,,,,,,,,,,,,,,,1,2,3,a b c;,,,,,," },
		{ ",,,,,,,,,,,,,,,,,,,,,1,7,0,3,1,8,",
		  ",,,,,,,,,,,,,,,,,,,,,1,7,0,3,1," },
	};

	EACH_ROW (i, rows) {
		struct buf b = { 0 };

		vitals_write(vitals_decode(rows[i][0], strlen(rows[i][0])), &b);
		assert_string_equal(buf_said(&b), rows[i][1]);
		buf_free(&b);
	}
}

TEST(a_members_troubles_cannot_forge_a_metric)
{
	static const char *const rows[] = {
		"a b/ü c;",     "a b/ü c;d\"} e f;", "a b/ü c;d e f",
		"a b/ü c;d e;", "a b/ü c;d \xc3 f;", "a b/ü c;d e f\n;",
	};

	EACH_ROW (i, rows) {
		struct buf b = { 0 };

		vitals_print_failing_queues(rows[i], "m", &b);
		assert_string_equal(
			buf_said(&b),
			"seedpeer_post_queue_trouble{machine=\"m\",name=\"a\","
			"collector=\"b/ü\",cause=\"c\"} 1\n");
		buf_free(&b);
	}
}

static bool has(enum member_state state, const struct answer *a,
		const char *text)
{
	struct member_record record = { .about = "a", .state = state };
	struct surveyed_machine row = { &record, a };
	struct buf b = { 0 };
	bool found;

	print_metrics(&row, 1, &b);
	found = strstr(buf_said(&b), text) != NULL;
	buf_free(&b);
	return found;
}

TEST(an_unknown_figure_has_no_sample)
{
	const struct answer old = { .reply.view = { .about = "a",
						    .count = 3 } };

	assert_true(has(MEMBER_REPORTED, NULL, "machine_info{"));
	assert_false(has(MEMBER_REPORTED, NULL, "machine_absent{"));
	assert_false(has(MEMBER_LISTED, NULL, "machine_answered{"));
	assert_true(has(MEMBER_LISTED, &old, "neighbors{machine=\"a\"} 3\n"));
	assert_false(has(MEMBER_LISTED, &old, "values_failed{"));
	assert_false(has(MEMBER_LISTED, &old, "journal_up{"));
	assert_false(has(MEMBER_ABSENT, &old, "neighbors{"));
}

TEST(another_program_at_the_address_does_not_answer_for_the_machine)
{
	const struct answer others[] = {
		{ .reply.view = { .about = "b" } },
		{ .reply.view = { .about = "a", .no_daemon = true } },
	};

	for (const struct answer *a = others; a < others + 2; a++) {
		assert_true(has(MEMBER_LISTED, a, "answered{machine=\"a\"} 0"));
		assert_false(has(MEMBER_LISTED, a, "neighbors{"));
	}
}

TEST(the_clock_offset_has_a_sign_and_omits_the_travel_time)
{
	const struct answer a = { .reply.view = { .about = "a",
						  .time_ms = 8000 },
				  .rtt_us = 4000000,
				  .wall_ms = 100000 };

	assert_true(has(MEMBER_LISTED, &a, "seconds{machine=\"a\"} -90\n"));
}

/* Other releases identify a number only by its position. */
TEST(the_vitals_keep_their_order)
{
	struct buf b = { 0 };

	for (size_t i = 0; i < VITALS; i++)
		buf_fmt(&b, "%s ", vitals_table[i].name);
	assert_string_equal(
		buf_said(&b),
		"disk_size_bytes disk_free_bytes files_missing "
		"failing_message_hook failing_queries journal_up "
		"values_file_up "
		"values_complete values_full unknown_values hooks_failed "
		"member_hook_failed messages_unacknowledged messages_lost "
		"queries queries_failed relay_lines quota_of_files_percent "
		"posts_waiting post_queues_failing message_hook_failed "
		"edge_no_place seeds only_full_member ");
	buf_free(&b);
}
