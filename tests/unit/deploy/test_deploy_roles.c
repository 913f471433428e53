/* Which machines of a draft are edges, and what edges can do to the lists of
 * keys. exclusion_scene.h explains the scenes. */
#include "exclusion_scene.h"

TEST_GROUP(NULL, clear_scene);

#define ADMIN "admin key A at 1"
#define WITH_SHOP ADMIN_AND_BAKERY ", shop key S at 1 edge"
/* The usual notice of a network with an edge. */
#define SHOP_CONVERTED { .serial = 3, .network_keys = "0 1", .stay = WITH_SHOP }

/* Every draft is made at the time 8, for the new network key 9. */
static const struct role_row {
	const char *name;
	struct scene scene;
	char *exclude;
	const char *keep, *edge, *full;
	unsigned since; /* 4 if left out */
	const char *refusal;
	const char *stay, *excluded; /* of the draft */
	const char *doubt; /* a part of the objections; none if left out */
} rows[] = {
	{ "a report makes an edge",
	  .scene = { .network_keys = "0", .seen = WITH_SHOP },
	  .stay = WITH_SHOP },
	{ "a notice makes an edge, also under a key that was installed by hand",
	  .scene = { .network_keys = "2",
		     .notice = SHOP_CONVERTED,
		     .seen = ADMIN },
	  .keep = "shop key S at 0", .stay = ADMIN ", shop key S at 0 edge" },
	{ "an address makes an edge",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN,
		     .members = { { "shop", .edge = true } } },
	  .keep = "shop key S at 0", .stay = ADMIN ", shop key S at 0 edge" },
	{ "--edge converts only its machines, and never this one",
	  .scene = { .network_keys = "0", .seen = ALL_THREE },
	  .edge = "admin,van", .stay = ALL_THREE " edge" },
	{ "--full outweighs a notice, an address and --edge",
	  .scene = { .network_keys = "1",
		     .notice = SHOP_CONVERTED,
		     .members = { { "shop", .edge = true } } },
	  .edge = "shop", .full = "bakery,shop",
	  .stay = ADMIN_AND_BAKERY ", shop key S at 1" },
	{ "--full needs a known name",
	  .scene = { .network_keys = "0", .seen = WITH_SHOP },
	  .full = "shop,shpo", .refusal = "--full: no machine is named shpo" },
	{ "an unknown name is kept as an edge in a network with edges",
	  .scene = { .network_keys = "0", .seen = WITH_SHOP },
	  .keep = "box key X at 0",
	  .stay = ADMIN ", box key X at 0 edge, bakery key B at 1, "
			"shop key S at 1 edge" },
	{ "one edge's address shows that the network has edges",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN,
		     .members = { { "shop", .edge = true } } },
	  .keep = "box key X at 0", .stay = ADMIN ", box key X at 0 edge",
	  .excluded = "shop no key at 0 edge" },
	{ "one mark in the notice shows that too",
	  .scene = { .network_keys = "1",
		     .notice = { 3, "0 1", "shop no key at 0 edge", ADMIN } },
	  .keep = "box key X at 0", .stay = ADMIN ", box key X at 0 edge",
	  .excluded = "shop no key at 0 edge" },
	{ "an unknown name is kept as a full member with --full",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN ", shop key S at 1 edge" },
	  .keep = "box key X at 0", .full = "box",
	  .stay = ADMIN ", box key X at 0, shop key S at 1 edge" },
	{ "an unknown name is kept as a full member without edges",
	  .scene = { .network_keys = "0", .seen = ADMIN },
	  .keep = "box key X at 0", .stay = ADMIN ", box key X at 0" },
	{ "names with a report, an address or an exclusion are not unknown",
	  .scene = { .network_keys = "1",
		     .notice = { 3, "0 1", "van key V at 3",
				 ADMIN ", shop key S at 1 edge" },
		     .seen = "cafe key C at 6",
		     .members = { { "bakery" } } },
	  .keep = "bakery key B at 0, cafe key C at 0, van key V at 0",
	  .stay = ADMIN ", bakery key B at 0, cafe key C at 0, van key V at 0, "
			"shop key S at 1 edge",
	  .excluded = "van key V at 3" },
	{ "an unreported key under an excluded name is kept as an edge",
	  .scene = { .network_keys = "1",
		     .notice = { 3, "0 1", "van key V at 3",
				 ADMIN ", shop key S at 1 edge" } },
	  .keep = "van key X at 0",
	  .stay = ADMIN ", van key X at 0 edge, shop key S at 1 edge",
	  .excluded = "van key V at 3 edge" },
	{ "so is one that replaces the key of an absent full member",
	  .scene = { .network_keys = "0",
		     .seen = WITH_SHOP,
		     .members = { { "bakery", .presence = ABSENT } } },
	  .keep = "bakery key X at 0",
	  .stay = ADMIN ", bakery key X at 0 edge, shop key S at 1 edge",
	  .doubt = "add --full bakery\n" },
	{ "but not that of a live full member, or the first of an absent one",
	  .scene = { .network_keys = "0",
		     .seen = WITH_SHOP,
		     .members = { { "bakery" },
				  { "van", .presence = ABSENT } } },
	  .keep = "bakery key X at 0, van key V at 0",
	  .stay = ADMIN ", bakery key X at 0, van key V at 0, "
			"shop key S at 1 edge" },
	{ "an excluded edge keeps its mark",
	  .scene = { .network_keys = "0", .seen = WITH_SHOP },
	  .exclude = "shop", .stay = ADMIN_AND_BAKERY,
	  .excluded = "shop key S at 8 edge" },
	{ "an edge that is left out gets a mark of its own",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN ", shop key S at 6 edge, cafe key C at 6" },
	  .stay = ADMIN, .excluded = "shop no key at 0 edge" },
	{ "that mark moves to the edge's line",
	  .scene = { .network_keys = "1",
		     .notice = { 3, "0 1", "shop no key at 0 edge", ADMIN } },
	  .keep = "shop key S at 0", .stay = ADMIN ", shop key S at 0 edge" },
	{ "--full lifts the mark of a machine that has no line",
	  .scene = { .network_keys = "1",
		     .notice = { 3, "0 1",
				 "van key V at 3 edge, shop no key at 0 edge",
				 ADMIN } },
	  .full = "shop,van", .stay = ADMIN, .excluded = "van key V at 3" },
	{ "a full member that was invited before --since is an edge",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN_AND_BAKERY ", bakery key B at 2 edge" },
	  .stay = ADMIN_AND_BAKERY " edge" },
	{ "a report from after --since demotes nobody",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN_AND_BAKERY ", bakery key B at 4 edge" },
	  .stay = ADMIN_AND_BAKERY },
	{ "that report counts for a new box under the old name",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN_AND_BAKERY ", bakery key X at 6 edge" },
	  .keep = "bakery key X at 0", .stay = ADMIN ", bakery key X at 0 edge",
	  .doubt = "add --full bakery\n" },
	{ "an address demotes a full member only after an objection",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN_AND_BAKERY,
		     .members = { { "bakery", .edge = true } } },
	  .stay = ADMIN_AND_BAKERY " edge", .doubt = "add --full bakery\n" },
	{ "a second address demotes nobody",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN_AND_BAKERY,
		     .members = { { "bakery", .edge = true }, { "bakery" } } },
	  .stay = ADMIN_AND_BAKERY },
	{ "an edge that has got the network key by hand is still an edge",
	  .scene = { .network_keys = "0",
		     .seen = WITH_SHOP ", shop key S at 2" },
	  .stay = WITH_SHOP, .doubt = "add --full shop\n" },
	{ "a seed that offers an earlier notice undoes no --full",
	  .scene = { .network_keys = "2",
		     .offered = { SHOP_CONVERTED },
		     .notice = { 5, "0 1 2",
				 .stay = ADMIN ", shop key S at 1" } },
	  .stay = ADMIN ", shop key S at 1" },
	{ "the marks of a competing notice count",
	  .scene = { .network_keys = "2",
		     .offered = { { 3, "0 1", "van key V at 3 edge",
				    WITH_SHOP ", cafe key C at 1 edge" } },
		     .notice = { 5, "0 2",
				 .stay = ADMIN ", shop key S at 1" } },
	  .stay = ADMIN ", shop key S at 1 edge",
	  .excluded = "van no key at 0 edge, cafe no key at 0 edge",
	  .doubt = "add --full shop\n" },
	{ "an excluded edge does not take along the owner of its reported key",
	  .scene = { .network_keys = "0",
		     .seen = ADMIN
		     ", shop key B at 1 edge, bakery key B at 1" },
	  .exclude = "shop", .stay = ADMIN_AND_BAKERY,
	  .excluded = "shop no key at 8 edge" },
	{ "an excluded edge's own key cannot be kept under another name",
	  .scene = { .network_keys = "0", .seen = WITH_SHOP },
	  .exclude = "shop", .keep = "box key S at 0",
	  .refusal = "both excluded and kept" },
};

/* Creates world.draft, and lists its demotions in `doubts`. */
static bool draft_for(const struct role_row *row, struct buf *doubts)
{
	struct key_survey survey = survey_of(&row->scene);
	struct order o = { &row->exclude, row->exclude != NULL,
			   .since_ms = row->since != 0 ? row->since : 4,
			   .now_ms = 8, .roles = { row->edge, row->full } };
	struct member_key key = network_key('9');
	bool ok;

	parse_entries(row->keep, &o.kept);
	ok = draft_create(&survey, &o, &key, &world.draft, &world.late);
	roles_list_demotions(&survey, &o.roles, o.since_ms, &world.draft,
			     doubts);
	key_list_free(&o.kept);
	return ok;
}

TEST(a_draft_gives_each_machine_its_role)
{
	EACH_NAMED_ROW (i, rows) {
		SCOPED_BUF doubts = {};

		expect_part("the refusal",
			    refusal(draft_for(&rows[i], &doubts)),
			    rows[i].refusal);
		if (rows[i].refusal != NULL)
			continue;
		expect_text("the machines that stay",
			    shown_entries(&world.draft.machines), rows[i].stay);
		expect_text("the excluded machines",
			    shown_entries(&world.draft.excluded),
			    or_empty(rows[i].excluded));
		expect_part("the objections", buf_said(&doubts), rows[i].doubt);
	}
}

/* Returns "edge", "network" or "none": what this machine finds in the draft. */
static const char *key_found_by(const char *name, int letter)
{
	struct machine_keypair own = *machine_key(letter);
	struct member_key key, network = network_key('9');
	struct member_key edge = key_for_edge(&network, name);

	FORMAT(own.name, "%s", name);
	if (!notice_decrypt_key(&world.draft, &own, &key))
		return "none";
	assert_memory_equal(&key, key_is_edge(&key) ? &edge : &network,
			    sizeof key);
	return key_is_edge(&key) ? "edge" : "network";
}

TEST(only_the_edge_of_that_name_opens_an_edges_line)
{
	static const struct role_row row = {
		.scene = { .network_keys = "0",
			   .seen = ADMIN
			   ", cafe key B at 1 edge, "
			   "bakery key B at 1, van key B at 1 edge, "
			   "shop key S at 1 edge" }
	};
	SCOPED_BUF doubts = {};

	assert_true(draft_for(&row, &doubts));
	assert_string_equal(key_found_by("shop", 'S'), "edge");
	assert_string_equal(key_found_by("renamed", 'S'), "none");
	assert_string_equal(key_found_by("bakery", 'B'), "network");
	assert_string_equal(key_found_by("renamed", 'B'), "network");
	assert_string_equal(key_found_by("bakery", 'X'), "none");
}

/* Every later release must read these lines. */
TEST(marks_are_stored_as_lines_without_a_key)
{
	static const char text[] = "x gone - 0\n"
				   "x van - 5\nx van - 0\n"
				   "x shop " SIGNER " 7 BOX\nx shop - 0\n"
				   "x admin " SIGNER " 0\n"
				   "x box - 0\n";
	static const bool edge[] = { true, true, true, false, true };
	const char *at = text;

	clear_scene(NULL);
	assert_true(key_list_parse(&world.late, &at, "x "));
	assert_int_equal(world.late.count, COUNT_OF(edge));
	for (size_t i = 0; i < COUNT_OF(edge); i++)
		assert_int_equal(world.late.at[i].edge, edge[i]);
	key_list_format(&world.late, 0, "x ", &world.text);
	assert_string_equal(buf_said(&world.text), text);
}

TEST(a_mark_is_no_exclusion)
{
	static const struct scene scene = {
		.network_keys = "1",
		.notice = { 3, "0 1", "shop no key at 0 edge", ADMIN }
	};
	struct key_survey survey = survey_of(&scene);
	struct survey_result r = survey_compute_verdicts(&survey, NULL);

	assert_int_equal(r.count, 1);
	assert_false(notice_excludes_name(&world.notice, "shop"));
	free(r.rows);
}

TEST(a_machine_is_listed_with_its_latest_role)
{
	struct key_survey survey = survey_of(&(struct scene){
		"0", .seen = "bakery key B at 1, bakery key B at 2 edge" });
	struct survey_result r = survey_compute_verdicts(&survey, NULL);

	assert_int_equal(r.count, 1);
	assert_int_equal(r.rows[0].machine.time, 1);
	assert_true(r.rows[0].machine.edge);
	free(r.rows);
}

TEST(a_server_refuses_a_competing_notice_that_promotes_an_edge)
{
	static const struct scene scene = {
		.network_keys = "1",
		.notice = SHOP_CONVERTED,
		.offered = { { 5, "0 2", .stay = ADMIN ", shop key S at 1" },
			     { 5, "0 1 2", .stay = ADMIN ", shop key S at 1" },
			     { 5, "0 2", .stay = WITH_SHOP } }
	};
	struct key_survey s = survey_of(&scene);
	struct keyring edge = { { key_for_edge(&s.keys->v[0], "shop") }, 1 };

	assert_contains(
		refusal(notice_may_replace(&s.offered[0], s.notice, s.keys)),
		"it would give the edge shop the network key");
	assert_true(notice_may_replace(&s.offered[0], s.notice, &edge));
	assert_true(notice_may_replace(&s.offered[1], s.notice, s.keys));
	assert_true(notice_may_replace(&s.offered[2], s.notice, s.keys));
}

static struct machine_report parsed_report(struct machine_report r,
					   const struct member_key *writer,
					   const struct member_key *reader)
{
	char text[REPORT_MAX + 1];

	FORMAT(r.name, "shop");
	FORMAT(r.key, SIGNER);
	FORMAT(r.run, "7");
	FORMAT(r.signers, "-");
	report_format(&r, writer, text);
	assert_true(report_parse(text, reader, &r));
	return r;
}

TEST(a_report_proves_only_the_edge_of_its_name)
{
	struct member_key net = network_key('1'), old = network_key('0');
	struct member_key shop = key_for_edge(&net, "shop");
	const struct {
		struct member_key writer, reader;
		bool proven, edge;
	} keys[] = {
		{ net, net, true, false },
		{ shop, net, true, true },
		{ shop, shop, true, true },
		{ net, shop },
		{ key_for_edge(&net, "van"), net },
		{ key_for_edge(&old, "shop"), net },
		{ key_for_edge(&shop, "shop"), shop },
	};

	EACH_ROW (i, keys) {
		struct machine_report r =
			parsed_report((struct machine_report){},
				      &keys[i].writer, &keys[i].reader);

		assert_int_equal(r.proven, keys[i].proven);
		assert_int_equal(r.edge, keys[i].edge);
	}
}

TEST(a_report_keeps_each_of_its_words)
{
	struct member_key key = network_key('1');

	for (unsigned bits = 0; bits < 64; bits++) {
		struct machine_report r = { .serial = bits & 32,
					    .forgets = bits & 1,
					    .knows_edges = bits & 2,
					    .runs_seed = bits & 4,
					    .has_queue = bits & 8,
					    .has_dropped = bits & 16 };

		r = parsed_report(r, &key, &key);
		assert_int_equal(r.serial + r.forgets + 2U * r.knows_edges +
					 4U * r.runs_seed + 8U * r.has_queue +
					 16U * r.has_dropped,
				 bits);
	}
}

static bool add_report(const char *name, int letter, bool edge)
{
	struct machine_report r = { .edge = edge, .proven = true };

	FORMAT(r.name, "%s", name);
	FORMAT(r.key, "%s", machine_key(letter)->public_key);
	return known_add_reported_key(&world.known, &world.notice, &r, 5);
}

TEST(an_edge_records_only_a_few_keys_and_none_of_another_machine)
{
	(void)survey_of(&(struct scene){ "0", .seen = ADMIN_AND_BAKERY });
	assert_false(add_report("shop", 'B', true));
	assert_true(add_report("cafe", 'A', false));
	assert_true(add_report("bakery", 'B', true));
	assert_false(add_report("bakery", 'B', true));
	for (int i = 0; i < KNOWN_EDGE_MAX; i++)
		assert_true(add_report("shop", 'S' + i % 2, true));
	assert_false(add_report("shop", 'X', true));
	assert_true(add_report("shop", 'X', false));
	assert_true(add_report("van", 'V', true));
}

TEST(marks_count_as_lines_of_the_known_machines)
{
	struct key_entry e = { "shop", SIGNER, .edge = true };

	(void)survey_of(&(struct scene){ "0" });
	for (int i = 1; i < KNOWN_LINES_MAX / 2; i++)
		key_list_add(&world.known.all, &e);
	assert_true(add_report("cafe", 'C', true));
	assert_false(add_report("van", 'V', false));
}

TEST(a_draft_objects_to_an_edge_that_could_not_work)
{
	static const struct {
		struct report_spec report;
		const char *edge, *doubt;
	} agents[] = {
		{ { "van", 'V', .knows_edges = true }, "van" },
		{ { "van", 'V' },
		  "van",
		  "van would get an edge's key, but it has an "
		  "agent of an older release" },
		{ { "van", 'V', .knows_edges = true, .runs_seed = true },
		  "van",
		  "van would get an edge's key, but it runs a seed" },
		{ { "van", 'V', .runs_seed = true }, "bakery" },
	};

	EACH_ROW (i, agents) {
		struct role_row row = {
			.edge = agents[i].edge,
			.scene = { "0", .seen = ALL_THREE,
				   .reports = { agents[i].report } }
		};
		struct key_survey survey;
		struct key_notice n;
		SCOPED_BUF doubts = {};

		assert_true(draft_for(&row, &doubts));
		assert_true(notice_parse(world.draft.text, &n));
		survey = survey_of(&row.scene);
		assert_true(draft_check(&survey, &n, &doubts));
		expect_part("the objections", buf_said(&doubts),
			    agents[i].doubt);
		assert_string_equal(roles_obstacle(&survey, "admin"),
				    "runs a seed");
		notice_free(&n);
	}
}

TEST(one_run_under_the_addresses_of_both_roles_is_one_member)
{
	struct machine v[] = {
		{ .about.name = "changed", .since = "7", .edge = true },
		{ .about.name = "changed", .since = "7" },
		{ .about.name = "clone", .since = "7", .edge = true },
		{ .about.name = "clone", .since = "8" },
		{ .about.name = "twin", .since = "7" },
		{ .about.name = "twin", .since = "7" },
	};

	assert_int_equal(roles_merge_addresses(v, COUNT_OF(v)), 5);
	assert_false(v[0].edge);
	assert_true(v[1].edge);
	assert_string_equal(v[1].about.name, "clone");
}
