/* Folders that forget at each boot, and disks that are mounted late. */
#include "deploy/pure/boots.h"
#include "deploy/pure/offer.h"
#include "test.h"

TEST(boots_that_find_the_same_mark_are_counted_once_each)
{
	static const struct {
		const char *stored;
		struct mark marks[FOLDERS];
		const char *text;
		bool doubtful;
	} rows[] = {
		{ NULL, { { 1, 5 }, { 1, 6 } }, "1 1 5 1 1 6", false },
		{ "junk", { { 1, 5 }, { 1, 6 } }, "1 1 5 1 1 6", false },
		/* An ordinary boot, or the image's own value */
		{ "1 1 5 1 1 6", { { 5, 7 }, { 6, 8 } }, "1 5 7 1 6 8", true },
		/* Both folders have gone back, or only one */
		{ "2 3 5 2 4 6", { { 3, 7 }, { 4, 8 } }, "3 3 7 3 4 8", false },
		{ "2 3 5 1 4 6", { { 3, 7 }, { 6, 8 } }, "3 3 7 1 6 8", false },
		{ "1 3 5 2 4 6", { { 5, 7 }, { 4, 8 } }, "1 5 7 3 4 8", false },
		/* A restart of the agent */
		{ "3 3 5 3 4 6", { { 3, 5 }, { 4, 6 } }, "3 3 5 3 4 6", false },
		/* A repair */
		{ "9 3 5 9 4 6", { { 5, 7 }, { 6, 8 } }, "1 5 7 1 6 8", true },
		/* No mark can be written */
		{ "0 0 0 9 4 6", { { 0, 0 }, { 0, 0 } }, "0 0 0 0 0 0", false },
	};

	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		struct boots b = boots_count(rows[i].stored, rows[i].marks);

		assert_string_equal(b.text, rows[i].text);
		assert_int_equal(b.counts[FOLDER_STATE], rows[i].text[0] - '0');
		assert_int_equal(b.counts[FOLDER_CONFIG],
				 rows[i].text[6] - '0');
		assert_int_equal(b.doubtful, rows[i].doubtful);
	}
}

TEST(tries_count_for_one_release)
{
	static const struct {
		const char *stored;
		uint64_t boots, next;
	} rows[] = { { NULL, 1, 1 },   { NULL, 2, 2 },   { NULL, 3, 1 },
		     { "2 77", 3, 3 }, { "3 77", 9, 4 }, { "3 76", 9, 1 },
		     { "junk", 9, 1 }, { "0 77", 9, 0 }, { "0 76", 9, 1 } };

	for (size_t i = 0; i < COUNT_OF(rows); i++)
		assert_int_equal(
			boots_next_try(rows[i].stored, 77, rows[i].boots),
			rows[i].next);
}

TEST(only_a_release_from_before_the_boot_is_missed)
{
	/* It is dated 1,000 ms. */
	static const struct {
		struct arrival arrival;
		bool missed;
	} rows[] = {
		{ { .booted = true, .first = true }, true },
		{ { .first = true }, false },
		{ { .booted = true, .boot_ms = 1001 }, true },
		{ { .booted = true, .boot_ms = 1000 }, false },
		{ { .boot_ms = 1001 }, false },
	};

	for (size_t i = 0; i < COUNT_OF(rows); i++)
		assert_int_equal(offer_is_missed(&rows[i].arrival, 1000000),
				 rows[i].missed);
}

TEST(a_missed_release_waits_two_minutes_for_its_installed_path)
{
	static const struct {
		uint64_t installed_bytes;
		int64_t up_ms;
		bool missed, exists, waits;
	} rows[] = { { 1, 0, true, false, true },
		     { 1, 119999, true, false, true },
		     { 1, 120000, true, false, false },
		     { 1, 0, true, true, false },
		     { 1, 0, false, false, false },
		     { 0, 0, true, false, false } };
	static struct record r;

	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		r.installed.release.content.size = rows[i].installed_bytes;
		assert_int_equal(decide_awaits_disk(&r, rows[i].missed,
						    rows[i].exists,
						    rows[i].up_ms),
				 rows[i].waits);
	}
}

TEST(the_pauses_for_a_disk_do_not_grow)
{
	static struct offer o = { .release.name = "app" };

	for (int n = 0; n < 20; n++)
		offer_note(&o, OUTCOME_DEFERRED, &o, 0);
	assert_int_equal(o.retry.due_ms, 2000);
	assert_ptr_equal(offer_choose(&o, 0), &o);
}

TEST(missed_releases_keep_their_order_while_one_waits_for_its_disk)
{
	static struct offer o[3] = {
		{ .release = { .name = "app", .serial = 2 }, .next = &o[2] },
		{ .release = { .name = "data", .serial = 3 }, .next = &o[2] },
		{ .release = { .name = "data", .serial = 1 } }
	};

	for (size_t i = 0; i < COUNT_OF(o); i++) {
		o[i].outcome = OUTCOME_ACCEPTED;
		o[i].stable = true;
		o[i].missed = i != 1;
	}
	offer_note(&o[2], OUTCOME_DEFERRED, o, 0);
	assert_ptr_equal(offer_choose(o, 0), &o[2]);
	o[0].missed = false;
	assert_ptr_equal(offer_choose(o, 0), &o[0]);
	o[0].missed = true;
	o[0].next = &o[1]; /* a fresh push replaces the one that waits */
	assert_ptr_equal(offer_choose(o, 0), &o[0]);
}
