/* What a machine does with a notice that a seed offers. exclusion_scene.h
 * explains the scenes. */
#include "exclusion_scene.h"

TEST_GROUP(NULL, clear_scene);

struct successor_row {
	const char *name;
	struct scene scene;
	struct notice_spec next;
	const char *refusal; /* a part of the error; none if left out */
};

static void check_successor(const struct successor_row *row)
{
	bool ok;

	survey_of(&row->scene);
	world.draft = notice_from(&row->next);
	ok = notice_may_replace(&world.draft, &world.notice, &world.keys);
	expect_part("the refusal", refusal(ok), row->refusal);
}

static const struct successor_row successors[] = {
	{ "the first notice", .scene = { .network_keys = "0" },
	  .next = VAN_EXCLUDED },
	{ "the machine has joined later, or has lost its notice",
	  .scene = { .network_keys = "1" }, .next = VAN_EXCLUDED },
	{ "the notice has no pass for the machine's first key",
	  .scene = { .network_keys = "2 0" }, .next = VAN_EXCLUDED,
	  .refusal = "another network" },
	{ "the notice has no pass for the network's first key",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .next = { .serial = 6,
		    .network_keys = "1 3",
		    .excluded = "van key V at 5",
		    .stay = "admin key A at 1" },
	  .refusal = "another network" },
	{ "the exclusion is kept by name, and the key was rotated by hand",
	  .scene = { .network_keys = "2", .notice = VAN_EXCLUDED },
	  .next = { .serial = 6,
		    .network_keys = "0 3",
		    .excluded = "van no key at 5",
		    .stay = "admin key A at 1" } },
	{ "a rival with the same serial",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .next = { .serial = 5,
		    .network_keys = "0 2",
		    .excluded = "van key V at 5",
		    .stay = "admin key A at 1" },
	  .refusal = "not newer" },
	{ "the excluded key is listed only under another name",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .next = { .serial = 6,
		    .network_keys = "0 2",
		    .excluded = "yacht key V at 6",
		    .stay = "admin key A at 1" },
	  .refusal = "exclusion of: van" },
	{ "the exclusion is listed only with an earlier serial",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .next = { .serial = 6,
		    .network_keys = "0 2",
		    .excluded = "van key V at 4",
		    .stay = "admin key A at 1" },
	  .refusal = "exclusion of: van" },
	{ "a later exclusion of the name covers the earlier one",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .next = { .serial = 7,
		    .network_keys = "0 2",
		    .excluded = "van key W at 6, van key V at 4",
		    .stay = "admin key A at 1" } },
	{ "an excluded machine is admitted again, but stays listed",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .next = { .serial = 6,
		    .network_keys = "0 1 2",
		    .excluded = "van key V at 5",
		    .stay = "admin key A at 1, van key V at 0" } },
};

TEST(which_notice_may_follow)
{
	EACH_NAMED_ROW (i, successors)
		check_successor(&successors[i]);
}

struct key_file_row {
	const char *name;
	struct scene scene;
	struct notice_spec next;
	bool revoked;
};

static void check_key_file(const struct key_file_row *row)
{
	survey_of(&row->scene);
	world.draft = notice_from(&row->next);
	expect_answer("does the next notice revoke a key of the machine?",
		      notice_revokes(&world.draft, &world.notice, &world.keys),
		      row->revoked);
}

static const struct key_file_row key_files[] = {
	{ "there is no notice", .scene = { .network_keys = "0" },
	  .revoked = false },
	{ "the first notice", .scene = { .network_keys = "0" },
	  .next = VAN_EXCLUDED, .revoked = true },
	{ "the same notice again, after a crash",
	  .scene = { .network_keys = "0", .notice = VAN_EXCLUDED },
	  .next = VAN_EXCLUDED, .revoked = true },
	{ "the key is installed already",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .next = VAN_EXCLUDED, .revoked = false },
	{ "the notice comes during a rotation by hand",
	  .scene = { .network_keys = "2 0" }, .next = VAN_EXCLUDED,
	  .revoked = true },
	{ "the old key was added again",
	  .scene = { .network_keys = "1 0", .notice = VAN_EXCLUDED },
	  .next = VAN_EXCLUDED, .revoked = true },
	{ "a later rotation by hand has added its key",
	  .scene = { .network_keys = "1 2", .notice = VAN_EXCLUDED },
	  .next = VAN_EXCLUDED, .revoked = false },
	{ "a later rotation by hand has put its key first",
	  .scene = { .network_keys = "2 1", .notice = VAN_EXCLUDED },
	  .next = VAN_EXCLUDED, .revoked = false },
	{ "a later rotation by hand is complete",
	  .scene = { .network_keys = "2", .notice = VAN_EXCLUDED },
	  .next = VAN_EXCLUDED, .revoked = false },
	{ "the notice follows a rotation by hand",
	  .scene = { .network_keys = "2", .notice = VAN_EXCLUDED },
	  .next = { .serial = 6,
		    .network_keys = "0 1 2 3",
		    .stay = "admin key A at 1" },
	  .revoked = true },
	{ "the notice arrives after the next rotation by hand",
	  .scene = { .network_keys = "3", .notice = VAN_EXCLUDED },
	  .next = { .serial = 6,
		    .network_keys = "0 1 2",
		    .stay = "admin key A at 1" },
	  .revoked = false },
	{ "the machine has the key of a rival notice",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .next = { .serial = 6,
		    .network_keys = "0 2",
		    .stay = "admin key A at 1" },
	  .revoked = true },
};

TEST(which_key_files_are_replaced)
{
	EACH_NAMED_ROW (i, key_files)
		check_key_file(&key_files[i]);
}

struct refresh_row {
	const char *name;
	struct scene scene;
	unsigned offered_serial;
	const char *error; /* a part of it; none if left out */
};

static void check_refresh(const struct refresh_row *row)
{
	bool ok;

	survey_of(&row->scene);
	ok = notice_is_up_to_date(&world.notice, &world.keys,
				  row->offered_serial);
	expect_part("the error", refusal(ok), row->error);
}

static const struct refresh_row refreshes[] = {
	{ "there has never been a notice", .scene = { .network_keys = "0" } },
	{ "the seeds offer this machine's notice",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .offered_serial = 5 },
	{ "the key was rotated by hand, and the seeds offer nothing",
	  .scene = { .network_keys = "2", .notice = VAN_EXCLUDED } },
	{ "the seeds offer a newer notice",
	  .scene = { .network_keys = "1", .notice = VAN_EXCLUDED },
	  .offered_serial = 6, .error = "a seed has a newer notice" },
	{ "the notice's key is not installed",
	  .scene = { .network_keys = "0", .notice = VAN_EXCLUDED },
	  .offered_serial = 5, .error = "lacks the key" },
	{ "the revoked key is still in the file",
	  .scene = { .network_keys = "1 0", .notice = VAN_EXCLUDED },
	  .offered_serial = 5, .error = "lacks the key" },
};

TEST(results_of_refresh)
{
	EACH_NAMED_ROW (i, refreshes)
		check_refresh(&refreshes[i]);
}
