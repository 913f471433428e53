/* Whether a machine has kept its connections through a release. */
#include "deploy/pure/contact.h"

#include "deploy_rows.h"

/* What a probe reports: the kinds of connection that work and that fail, with
 * spaces between them. It does not mention the other kinds. If "inbound" works
 * and "direct" fails, a seed relays the incoming connections. */
struct probe {
	const char *works, *fails;
	bool silent; /* there is no answer at all */
};

struct answer {
	char json[128];
};

static void add_kinds(struct buf *json, const char *kinds, const char *value)
{
	while (*kinds != '\0') {
		int length = (int)strcspn(kinds, " ");

		buf_fmt(json, "%s\"%.*s\":%s", json->len > 0 ? "," : "", length,
			kinds, value);
		kinds += length;
		kinds += strspn(kinds, " ");
	}
}

static struct answer answer_of(struct probe probe)
{
	struct answer answer = { "" };
	struct buf fields = { 0 };

	add_kinds(&fields, or_empty(probe.works), "true");
	add_kinds(&fields, or_empty(probe.fails), "false");
	if (!probe.silent)
		FORMAT(answer.json, "{%s}", buf_said(&fields));
	buf_free(&fields);
	return answer;
}

static bool has_connection(struct probe probe)
{
	struct answer answer = answer_of(probe);

	return contact_has_connection(answer.json);
}

TEST(only_connections_that_worked_must_work)
{
	static const struct {
		const char *name;
		struct probe before, after;
		bool kept;
	} rows[] = {
		{ "everything still works",
		  .before = { .works = "seed outbound inbound" },
		  .after = { .works = "seed outbound inbound" }, .kept = true },
		{ "the seed is lost",
		  .before = { .works = "seed outbound inbound" },
		  .after = { .works = "outbound inbound", .fails = "seed" },
		  .kept = false },
		{ "incoming connections are lost",
		  .before = { .works = "seed outbound inbound" },
		  .after = { .works = "seed outbound", .fails = "inbound" },
		  .kept = false },
		{ "outgoing connections are lost",
		  .before = { .works = "seed outbound", .fails = "inbound" },
		  .after = { .works = "seed", .fails = "outbound inbound" },
		  .kept = false },
		{ "only the seed worked, and still does",
		  .before = { .works = "seed", .fails = "outbound inbound" },
		  .after = { .works = "seed", .fails = "outbound inbound" },
		  .kept = true },
		{ "the seed failed before too",
		  .before = { .works = "outbound inbound", .fails = "seed" },
		  .after = { .works = "outbound inbound", .fails = "seed" },
		  .kept = true },
		{ "a downgrade to a daemon that reports only the seed",
		  .before = { .works = "seed outbound inbound" },
		  .after = { .works = "seed" }, .kept = true },
		{ "an upgrade from a daemon that reports only the seed",
		  .before = { .works = "seed" },
		  .after = { .works = "seed", .fails = "outbound inbound" },
		  .kept = true },
		{ "the probe no longer answers", .before = { .works = "seed" },
		  .after = { .silent = true }, .kept = false },
		{ "direct connections are now relayed",
		  .before = { .works = "inbound direct" },
		  .after = { .works = "inbound", .fails = "direct" },
		  .kept = false },
		{ "connections were relayed before too",
		  .before = { .works = "inbound", .fails = "direct" },
		  .after = { .works = "inbound", .fails = "direct" },
		  .kept = true },
		{ "the later probe does not say whether connections are direct",
		  .before = { .works = "inbound direct" },
		  .after = { .works = "seed outbound inbound" }, .kept = true },
	};

	EACH_NAMED_ROW (i, rows) {
		struct answer before = answer_of(rows[i].before);
		struct answer after = answer_of(rows[i].after);

		expect_answer(
			"are all connections kept?",
			contact_check_none_lost(before.json, after.json, false),
			rows[i].kept);
	}
	assert_false(has_connection(
		(struct probe){ .fails = "seed outbound inbound" }));
}

TEST(the_relay_replaces_only_the_port_of_the_peer)
{
	static const struct {
		const char *name;
		struct probe before, after;
		bool kept, needs_relay, network_down;
	} rows[] = {
		{ "the relay has taken over",
		  .before = { .works = "seed outbound inbound direct" },
		  .after = { .works = "seed outbound inbound",
			     .fails = "direct" },
		  .kept = true },
		{ "the peer's port is lost",
		  .before = { .works = "seed outbound inbound direct" },
		  .after = { .works = "seed outbound", .fails = "inbound" },
		  .kept = false, .needs_relay = true },
		{ "the relay is lost",
		  .before = { .works = "seed outbound inbound",
			      .fails = "direct" },
		  .after = { .works = "seed outbound", .fails = "inbound" },
		  .kept = false },
		{ "both directions are lost",
		  .before = { .works = "seed outbound inbound direct" },
		  .after = { .works = "seed", .fails = "outbound inbound" },
		  .kept = false, .network_down = true },
		{ "the probe no longer answers",
		  .before = { .works = "seed outbound inbound direct" },
		  .after = { .silent = true }, .kept = false,
		  .network_down = true },
		{ "the relay has taken over, and the local seed keeps its port",
		  .before = { .works = "seed outbound seed_port inbound "
				       "direct" },
		  .after = { .works = "seed outbound seed_port inbound",
			     .fails = "direct" },
		  .kept = true },
		{ "the local seed's port is lost",
		  .before = { .works = "seed outbound seed_port inbound "
				       "direct" },
		  .after = { .works = "seed outbound inbound direct",
			     .fails = "seed_port" },
		  .kept = false },
		{ "the ports of the local seed and of the peer are lost",
		  .before = { .works = "seed outbound seed_port inbound "
				       "direct" },
		  .after = { .works = "seed outbound",
			     .fails = "seed_port inbound" },
		  .kept = false },
		{ "the later probe does not mention the local seed",
		  .before = { .works = "seed outbound seed_port inbound "
				       "direct" },
		  .after = { .works = "seed outbound inbound direct" },
		  .kept = true },
		{ "the relay has taken over beside a seed that was unreachable",
		  .before = { .works = "seed outbound inbound direct",
			      .fails = "seed_port" },
		  .after = { .works = "seed outbound inbound",
			     .fails = "seed_port direct" },
		  .kept = false },
		{ "the peer's port is lost beside a seed that was unreachable",
		  .before = { .works = "seed outbound inbound direct",
			      .fails = "seed_port" },
		  .after = { .works = "seed outbound",
			     .fails = "seed_port inbound" },
		  .kept = false },
	};

	EACH_NAMED_ROW (i, rows) {
		struct answer before = answer_of(rows[i].before);
		struct answer after = answer_of(rows[i].after);

		expect_answer(
			"are all connections kept?",
			contact_check_none_lost(before.json, after.json, true),
			rows[i].kept);
		expect_answer("is the relay needed?",
			      contact_needs_relay(before.json, after.json),
			      rows[i].needs_relay);
		expect_answer("is the network down?",
			      contact_is_down(before.json, after.json),
			      rows[i].network_down);
	}
}

TEST(names_must_resolve_only_if_they_did_before)
{
	static const struct {
		const char *name;
		struct probe before, after;
		bool kept;
	} rows[] = {
		{ "names no longer resolve",
		  .before = { .works = "seed outbound names inbound direct" },
		  .after = { .works = "seed outbound inbound direct",
			     .fails = "names" },
		  .kept = false },
		{ "the later probe does not mention names",
		  .before = { .works = "seed outbound names inbound direct" },
		  .after = { .works = "seed outbound inbound direct" },
		  .kept = true },
		{ "names did not resolve before either",
		  .before = { .works = "seed outbound inbound direct",
			      .fails = "names" },
		  .after = { .works = "seed outbound inbound direct",
			     .fails = "names" },
		  .kept = true },
		{ "the earlier probe did not mention names",
		  .before = { .works = "seed outbound inbound direct" },
		  .after = { .works = "seed outbound inbound direct",
			     .fails = "names" },
		  .kept = true },
	};

	EACH_NAMED_ROW (i, rows) {
		struct answer before = answer_of(rows[i].before);
		struct answer after = answer_of(rows[i].after);

		expect_answer(
			"are all connections kept?",
			contact_check_none_lost(before.json, after.json, true),
			rows[i].kept);
		expect_answer("is the network down?",
			      contact_is_down(before.json, after.json),
			      !rows[i].kept);
	}
	assert_false(has_connection(
		(struct probe){ .works = "names", .fails = "seed" }));
}
