/* What `deploy exclude` and `deploy machines` report about each machine.
 * exclusion_scene.h explains the scenes. */
#include "exclusion_scene.h"

TEST_GROUP(NULL, clear_scene);

struct result_row {
	const char *name;
	struct scene scene;
	bool passes;
	const char
		*awaited; /* the machine that the command waits for, if any */
	/* All verdicts, or a part of them. They are not checked if both are
	 * left out. */
	const char *verdicts, *some_verdicts;
};

static const char *shown_verdicts(const struct survey_result *result)
{
	buf_reset(&world.text);
	for (size_t i = 0; i < result->count; i++) {
		const struct survey_row *row = &result->rows[i];

		buf_str(&world.text, i > 0 ? ", " : "");
		show_name_and_key(&row->machine);
		if (row->machine.time != 0)
			buf_fmt(&world.text, " at %d", (int)row->machine.time);
		buf_fmt(&world.text, ": %s", verdict_name(row->verdict));
	}
	return buf_said(&world.text);
}

static void check_result(const struct result_row *row,
			 struct survey_result result)
{
	const char *verdicts = shown_verdicts(&result);

	if (row->verdicts != NULL)
		expect_text("the verdicts", verdicts, row->verdicts);
	if (row->some_verdicts != NULL)
		expect_part("the verdicts", verdicts, row->some_verdicts);
	expect_text("the awaited machine", or_empty(result.awaited),
		    or_empty(row->awaited));
	expect_answer("does the command succeed?", survey_passes(&result),
		      row->passes);
	free(result.rows);
}

/* The command has just issued VAN_EXCLUDED, with the new network key 1. */
static void check_exclude(const struct result_row *row)
{
	struct scene scene = row->scene;
	struct key_survey survey;

	/* The notice alone decides who is listed, so the ghost never is. */
	scene.seen = ALL_THREE ", ghost key G at 5";
	survey = survey_of(&scene);
	world.draft = notice_from(&(struct notice_spec)VAN_EXCLUDED);
	check_result(row, survey_compute_verdicts(&survey, &world.draft));
}

static void check_machines(const struct result_row *row)
{
	struct key_survey survey = survey_of(&row->scene);

	check_result(row, survey_compute_verdicts(&survey, NULL));
}

static const struct result_row after_exclude[] = {
	{ "all that stay have the new key, in whatever run",
	  .scene = { .network_keys = "1",
		     .members = { { "admin", LIVE },
				  { "bakery", LIVE },
				  { "van", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1,
				    .from_old_run = true },
				  { "van", .key = 'V', .network_key = 0 } } },
	  .passes = true,
	  .verdicts = "admin key A at 1: applied, "
		      "bakery key B at 1: applied, "
		      "van key V: excluded" },
	{ "a duplicate name does not matter",
	  .scene = { .network_keys = "1",
		     .members = { { "admin", LIVE },
				  { "bakery", DUPLICATE },
				  { "bakery", DUPLICATE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B',
				    .network_key = 1 } } },
	  .passes = true },
	{ "nobody has the new key yet",
	  .scene = { .network_keys = "0",
		     .members = { { "admin", LIVE }, { "bakery", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 0 },
				  { "bakery", .key = 'B',
				    .network_key = 0 } } },
	  .passes = false, .awaited = "admin",
	  .some_verdicts = "admin key A at 1: no-answer, "
			   "bakery key B at 1: no-answer" },
	{ "this machine's key file is unreadable",
	  .scene = { .network_keys = "",
		     .members = { { "admin", LIVE }, { "bakery", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B',
				    .network_key = 1 } } },
	  .passes = false, .awaited = "admin" },
	{ "a machine still has the old network key",
	  .scene = { .network_keys = "1",
		     .members = { { "admin", LIVE }, { "bakery", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B',
				    .network_key = 0 } } },
	  .passes = false, .awaited = "bakery",
	  .some_verdicts = "admin key A at 1: applied, "
			   "bakery key B at 1: no-answer" },
	{ "a machine has the old network key beside the new one",
	  .scene = { .network_keys = "1",
		     .members = { { "admin", LIVE }, { "bakery", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1,
				    .two_network_keys = true } } },
	  .passes = false, .awaited = "bakery" },
	{ "a machine reports another machine key",
	  .scene = { .network_keys = "1",
		     .members = { { "admin", LIVE }, { "bakery", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'C',
				    .network_key = 1 } } },
	  .passes = false, .awaited = "bakery" },
	{ "a report bears another machine's name",
	  .scene = { .network_keys = "1",
		     .members = { { "admin", LIVE }, { "bakery", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1,
				    .other_name = true } } },
	  .passes = false, .awaited = "bakery" },
	{ "a machine is absent",
	  .scene = { .network_keys = "1",
		     .members = { { "admin", LIVE }, { "bakery", ABSENT } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 } } },
	  .passes = false,
	  .some_verdicts = "admin key A at 1: applied, "
			   "bakery key B at 1: absent" },
	{ "a machine is not even a member",
	  .scene = { .network_keys = "1",
		     .members = { { "admin", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 } } },
	  .passes = false,
	  .some_verdicts = "admin key A at 1: applied, "
			   "bakery key B at 1: absent" },
};

TEST(results_of_exclude)
{
	EACH_NAMED_ROW (i, after_exclude)
		check_exclude(&after_exclude[i]);
}

static const struct result_row known_machines[] = {
	{ "no machine is known", .scene = { .network_keys = "0" },
	  .passes = false, .verdicts = "" },
	{ "a key that has returned counts from its first report",
	  .scene = { .network_keys = "0",
		     .seen = "bakery key B at 1, "
			     "admin key A at 2, "
			     "bakery key C at 3, "
			     "bakery key B at 4",
		     .members = { { "admin", LIVE }, { "bakery", ABSENT } },
		     .reports = { { "admin", .key = 'A', .network_key = 0 },
				  { "bakery", .key = 'B', .network_key = 0,
				    .from_old_run = true } } },
	  .passes = true,
	  .verdicts = "admin key A at 2: applied, "
		      "bakery key B at 1: applied" },
	{ "an excluded machine is still listed",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .members = { { "admin", LIVE }, { "van", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1,
				    .from_old_run = true } } },
	  .passes = true,
	  .verdicts = "admin key A at 1: applied, "
		      "bakery key B at 1: applied, "
		      "van key V: excluded" },
	{ "the machines are sorted by name",
	  .scene = { .network_keys = "0",
		     .seen = "cafe key C at 1, "
			     "bakery key B at 1, "
			     "admin key A at 1",
		     .reports = { { "admin", .key = 'A', .network_key = 0 },
				  { "bakery", .key = 'B', .network_key = 0 },
				  { "cafe", .key = 'C', .network_key = 0 } } },
	  .passes = true,
	  .verdicts = "admin key A at 1: applied, "
		      "bakery key B at 1: applied, "
		      "cafe key C at 1: applied" },
	{ "an exclusion stays listed beside the replacement",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .seen = "van key W at 6",
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1 },
				  { "van", .key = 'W', .network_key = 1 } } },
	  .passes = true, .some_verdicts = "van key V: excluded" },
	{ "a replacement without a report is absent",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .seen = "van key W at 6",
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B',
				    .network_key = 1 } } },
	  .passes = false, .some_verdicts = "van key W at 6: absent" },
	{ "a machine that was admitted again is not listed as excluded",
	  .scene = { .network_keys = "1",
		     .notice = { .serial = 6,
				 .network_keys = "0 1",
				 .excluded = "van key V at 5",
				 .stay = "van key V at 0" },
		     .reports = { { "van", .key = 'V', .network_key = 1 } } },
	  .passes = true, .verdicts = "van key V: applied" },
	{ "a live member's report is from an earlier run",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .members = { { "bakery", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1,
				    .from_old_run = true } } },
	  .passes = false, .awaited = "bakery" },
	{ "two members have one name",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .members = { { "bakery", DUPLICATE },
				  { "bakery", DUPLICATE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B',
				    .network_key = 1 } } },
	  .passes = false, .awaited = "bakery" },
	{ "a member has never reported a key",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .members = { { "cafe", ABSENT } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B',
				    .network_key = 1 } } },
	  .passes = false,
	  .some_verdicts = "admin key A at 1: applied, "
			   "bakery key B at 1: applied, "
			   "cafe no key: no-agent" },
	{ "a member has only an excluded key",
	  .scene = { .network_keys = "2",
		     .notice = VAN_EXCLUDED,
		     .seen = "admin key A at 1, cafe key V at 2",
		     .members = { { "cafe", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 2 },
				  { "cafe", .key = 'V', .network_key = 2 } } },
	  .passes = false,
	  .verdicts = "admin key A at 1: applied, "
		      "cafe no key: no-agent, "
		      "van key V: excluded" },
};

TEST(results_of_machines)
{
	EACH_NAMED_ROW (i, known_machines)
		check_machines(&known_machines[i]);
}

static const struct result_row replacements[] = {
	{ "the van has started after the exclusion",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .members = { { "van", LIVE } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1 } },
		     .now_ms = 8 },
	  .passes = false, .some_verdicts = "van no key: no-agent" },
	{ "the van has started before, and is live just under 10 minutes after",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .members = { { "van", STARTED_AT_3 } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1 } },
		     .now_ms = 600004 },
	  .passes = true },
	{ "the van has started before, and is live 10 minutes after",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .members = { { "van", STARTED_AT_3 } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1 } },
		     .now_ms = 600005 },
	  .passes = false, .some_verdicts = "van no key: no-agent" },
	{ "the van is absent 10 minutes after",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .members = { { "van", ABSENT } },
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1 } },
		     .now_ms = 600005 },
	  .passes = true },
};

TEST(a_member_with_an_excluded_name_may_be_a_replacement)
{
	EACH_NAMED_ROW (i, replacements)
		check_machines(&replacements[i]);
}

static const struct result_row doubtful_proofs[] = {
	{ "this machine lacks the key of its own notice",
	  .scene = { .network_keys = "0",
		     .notice = VAN_EXCLUDED,
		     .seen = "admin key A at 1",
		     .reports = { { "admin", .key = 'A', .network_key = 0 } } },
	  .passes = false },
	{ "a seed has a newer notice",
	  .scene = { .network_keys = "0",
		     .seen = "admin key A at 1",
		     .reports = { { "admin", .key = 'A', .network_key = 0 } },
		     .offered = { VAN_EXCLUDED } },
	  .passes = false },
	{ "no seed answers",
	  .scene = { .network_keys = "0",
		     .seen = "admin key A at 1",
		     .reports = { { "admin", .key = 'A', .network_key = 0 } },
		     .no_seed_answers = true },
	  .passes = false },
	{ "an older rival notice excludes another machine",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1 } },
		     .offered = { { .serial = 4,
				    .network_keys = "0 2",
				    .excluded = "bakery key B at 4",
				    .stay = "admin key A at 1" } } },
	  .passes = false },
	{ "an older rival notice excludes only the same machine",
	  .scene = { .network_keys = "1",
		     .notice = VAN_EXCLUDED,
		     .reports = { { "admin", .key = 'A', .network_key = 1 },
				  { "bakery", .key = 'B', .network_key = 1 } },
		     .offered = { { .serial = 4,
				    .network_keys = "0 2",
				    .excluded = "van key V at 4",
				    .stay = "admin key A at 1" } } },
	  .passes = true },
};

TEST(proofs_show_nothing_if_this_machines_key_may_be_the_lost_one)
{
	EACH_NAMED_ROW (i, doubtful_proofs)
		check_machines(&doubtful_proofs[i]);
}

/* Shows a report to this machine at the time 7. Returns whether its key is
 * listed. */
static bool report(const char *name, int key, bool proven)
{
	struct machine_report r = { .proven = proven };

	FORMAT(r.name, "%s", name);
	FORMAT(r.key, "%s", machine_key(key)->public_key);
	return known_add_reported_key(&world.known, &world.notice, &r, 7);
}

TEST(which_reports_are_listed)
{
	static const struct {
		const char *name, *machine;
		char key;
		bool unproven, listed;
	} reports[] = {
		{ "a report without a valid proof", .machine = "cafe",
		  .key = 'C', .unproven = true, .listed = false },
		{ "a key that the notice lists", .machine = "bakery",
		  .key = 'B', .listed = false },
		{ "a new machine", .machine = "cafe", .key = 'C',
		  .listed = true },
		{ "the same report again", .machine = "cafe", .key = 'C',
		  .listed = false },
		{ "a changed key", .machine = "bakery", .key = 'G',
		  .listed = true },
		{ "a key that has changed back", .machine = "bakery",
		  .key = 'B', .listed = true },
		{ "the excluded key", .machine = "van", .key = 'V',
		  .listed = false },
		{ "the excluded key under a new name", .machine = "ghost",
		  .key = 'V', .listed = false },
		{ "the excluded name with a new key", .machine = "van",
		  .key = 'W', .listed = true },
		{ "no public key", .machine = "depot", .key = '-',
		  .listed = false },
	};

	survey_of(
		&(struct scene){ .network_keys = "1", .notice = VAN_EXCLUDED });
	EACH_NAMED_ROW (i, reports)
		expect_answer("is the key listed?",
			      report(reports[i].machine, reports[i].key,
				     !reports[i].unproven),
			      reports[i].listed);
	expect_text("the known keys", shown_entries(&world.known.all),
		    ADMIN_AND_BAKERY ", cafe key C at 7, "
				     "bakery key G at 7, "
				     "bakery key B at 7, "
				     "van key W at 7");
	/* There is room for 10,000 reports beside the notice's two machines. */
	while (world.known.all.count < 2 + 9999)
		parse_entries("ghost key G at 7", &world.known.all);
	assert_true(report("depot", 'D', true));
	assert_false(report("eatery", 'E', true));
}
