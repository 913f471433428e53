#include "peer/cmd/doctor/doctor_edges.h"

#include "test.h"

#include <stdio.h>

constexpr size_t ROOM = 500;

static struct member_record records[ROOM];
static struct member_answer answers[ROOM];
static size_t count;

/* Adds a healthy daemon, which is named after its kind and its place. */
static struct member_answer *add(bool is_edge)
{
	struct member_record *m = &records[count];
	struct edge_id id;

	(void)snprintf(m->about, sizeof m->about, "%s%zu",
		       is_edge ? "shop" : "server", count);
	id = edge_id_of(m->about, strlen(m->about));
	m->id.addr = is_edge ? edge_address(&id) : addr_relayed(id.b, 4000);
	answers[count] = (struct member_answer){ .member = m,
						 .version = "0.18.0",
						 .is_daemon = true,
						 .neighbors = 1 };
	return &answers[count++];
}

static void begin(size_t servers, size_t edges)
{
	count = 0;
	while (count < servers + edges)
		add(count >= servers);
}

static const char *findings(bool on_edge)
{
	static char text[2048];
	struct findings f = { .on_edge = on_edge };

	doctor_look_at_edges(&f, answers, count);
	(void)snprintf(text, sizeof text, "%s",
		       f.out.len > 0 ? buf_said(&f.out) : "");
	buf_free(&f.out);
	return text;
}

TEST(the_places_are_judged_as_if_one_full_member_failed)
{
	static const struct {
		size_t servers, edges;
		const char *finding;
	} rows[] = {
		{ 0, 1, "wrong  edges: no full member" },
		{ 1, 1, "note   edges: if one full member fails, 1 of 1 " },
		{ 1, 234, "note   edges: if one full member fails, 234 of" },
		{ 1, 235, "wrong  edges: 235 edges are live, but" },
		{ 2, 234, "ok     edges: 234 of 468 places" },
		{ 3, 468, "ok     edges: 468 of 702 places" },
		{ 3, 469, "note   edges: if one full member fails, 1 of 469" },
	};

	EACH_ROW (i, rows) {
		begin(rows[i].servers, rows[i].edges);
		assert_contains(findings(false), rows[i].finding);
	}
}

TEST(without_edges_there_is_no_finding)
{
	begin(1, 0);
	strcpy(add(false)->version, "0.17.0");
	assert_string_equal(findings(false), "");
}

TEST(old_daemons_and_programs_have_no_places)
{
	struct member_answer *program;

	begin(1, 1);
	strcpy(add(false)->version, "0.17.0");
	add(false)->is_daemon = false;
	program = add(false);
	program->is_daemon = false;
	strcpy(program->version, "0.17.0");
	assert_contains(findings(false), "note   edges: full members that are "
					 "too old for edges (1): server2;");
	assert_contains(findings(false), "if one full member fails");
}

TEST(edges_with_newer_values_or_without_a_link_are_named)
{
	struct member_answer *silent;

	begin(2, 1);
	answers[0].neighbors = 0;
	add(true)->newer = 3;
	add(true)->neighbors = 0;
	silent = add(true);
	*silent = (struct member_answer){ .member = silent->member };
	assert_contains(findings(false), "wrong  edges: with newer values than "
					 "their full member (1): shop3;");
	assert_contains(findings(false),
			"note   edges: without a link (1): shop4;");
}

TEST(the_stand_in_of_a_clone_is_named_and_takes_no_place)
{
	struct findings f = {};

	begin(2, 2);
	strcpy(records[3].about, "shop2 role=shop");
	assert_contains(findings(false), "wrong  edges: with a key that two "
					 "machines use (1): shop2;");
	assert_contains(findings(false), "1 of 468 places");
	for (size_t i = 0; i < count; i++)
		assert_int_equal(doctor_edges_explain(&f, &answers[i]), i == 3);
}

TEST(an_edge_reports_only_the_full_members)
{
	begin(1, 1);
	answers[1].newer = 3;
	answers[1].neighbors = 0;
	assert_string_equal(findings(true), "");
	begin(0, 0);
	assert_contains(findings(true), "wrong  edges: no full member");
}

TEST(only_an_edge_takes_a_refused_key_for_an_old_full_member)
{
	begin(3, 1);
	answers[1].error = answers[3].error = ERR_KEY;
	answers[2].error = ERR_TIMEOUT;
	assert_contains(findings(true),
			"note   edges: full members that refuse "
			"this edge's key (1): server1;");
	assert_null(strstr(findings(false), "refuse"));
}
