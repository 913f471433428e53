#include "wire/edge_gate.h"

#include "config/config.h"
#include "wire/record.h"

#include "test.h"

#define OWN "shop1"
#define OTHER "shop2"

static struct edge_bond own_bond(void)
{
	return (struct edge_bond){ EDGE_OTHER, edge_id_of(OWN, strlen(OWN)) };
}

static struct identity edge_run(const char *name)
{
	struct edge_id id = edge_id_of(name, strlen(name));

	return (struct identity){ 7, edge_address(&id) };
}

static struct identity server_run(void)
{
	return (struct identity){
		7, { .family = ADDR_V4, .ip = { 10, 0, 0, 1 }, .port = 5346 }
	};
}

static bool passes(enum edge_place place, struct message *m)
{
	struct edge_bond b = own_bond();

	return edge_gate_frame(&b, place, m) == nullptr;
}

#define PASSES(place, ...) passes(place, &(struct message){ __VA_ARGS__ })

/* Returns a frame of that type in which the edge states only the truth. */
static struct message honest(enum message_type type)
{
	struct message m = { .type = type };

	if (type == MSG_REGISTER)
		m.reg = (struct msg_register){ edge_run(OWN), .about = OWN };
	if (type == MSG_LISTEN)
		m.relay.id = edge_run(OWN);
	if (type == MSG_PEER_REQUEST)
		m.peer_request.id = edge_run(OWN);
	if (type == MSG_LIVELINESS_REPLY)
		m.liveliness_reply.id = edge_run(OWN);
	if (type == MSG_VIEW)
		m.view.id = edge_run(OWN);
	return m;
}

/* Whoever adds a frame must decide in edge_gate.c whether edges may send it. */
TEST(each_type_of_frame_has_a_row)
{
	for (enum message_type type = 0; type < MSG_TYPES; type++)
		if (!edge_gate_has_row(type))
			fail_msg("%s has no row", message_name(type));
}

TEST(only_these_frames_count)
{
	static const char *const expected[EDGE_PLACES] = {
		[EDGE_AT_SEED] = "Register,Get Peer List,Death,Liveliness,"
				 "Identity,Look,Listen,Connect,Accept,",
		[EDGE_AT_DOOR] = "Peer Request,Liveliness,Identity,Look,Query,"
				 "Get File,Get Part,",
		[EDGE_ON_LINK] = "Liveliness,Liveliness Reply,Have,getData,Bye,"
				 "Sums,Get Ids,Ids,Ids End,Get Cells,Cells,"
				 "Equal Cells,Values,Ping,Pong,",
		[EDGE_IN_REPLY] = "Liveliness Reply,Identity,View,Answer,"
	};

	for (enum edge_place place = 0; place < EDGE_PLACES; place++) {
		SCOPED_BUF names = {};

		for (enum message_type type = 0; type < MSG_TYPES; type++) {
			struct message m = honest(type);

			if (passes(place, &m))
				buf_fmt(&names, "%s,", message_name(type));
		}
		assert_string_equal(buf_said(&names), expected[place]);
	}
}

TEST(the_frames_of_full_members_stay_as_they_are)
{
	struct edge_bond sides[] = { {}, { .side = EDGE_SELF } };
	struct message view = { MSG_VIEW,
				.view = { .about = "alpha", .peers.n = 1 } };

	EACH_ROW (i, sides) {
		for (enum message_type type = 0; type < MSG_TYPES; type++)
			assert_null(edge_gate_frame(
				&sides[i], EDGE_AT_SEED,
				&(struct message){ .type = type }));
		assert_null(edge_gate_frame(&sides[i], EDGE_IN_REPLY, &view));
		assert_int_equal(view.view.peers.n, 1);
		assert_string_equal(view.view.about, "alpha");
	}
}

TEST(a_full_member_may_call_and_report_an_edge_but_not_take_its_address)
{
	struct edge_bond none = {};
	struct identity edge = edge_run(OWN);
	struct {
		struct message m;
		bool passes;
	} rows[] = { { { MSG_REGISTER, .reg.id = edge }, false },
		     { { MSG_LISTEN, .relay.id = edge }, false },
		     { { MSG_CONNECT, .relay.id = edge }, true },
		     { { MSG_DEATH, .death.id = edge }, true } };

	EACH_ROW (i, rows)
		assert_int_equal(edge_gate_frame(&none, EDGE_AT_SEED,
						 &rows[i].m) == nullptr,
				 rows[i].passes);
}

TEST(an_edge_registers_only_under_its_own_address_and_name)
{
	struct {
		struct identity id;
		const char *about;
		bool passes;
	} rows[] = { { edge_run(OWN), OWN " role=shop", true },
		     { edge_run(OWN), nullptr, false },
		     { edge_run(OWN), "", false },
		     { edge_run(OWN), " role=shop", false },
		     { edge_run(OWN), OTHER, false },
		     { edge_run(OWN), OWN ".eu", false },
		     { edge_run(OWN), "Shop1", false },
		     { edge_run(OTHER), OWN, false },
		     { server_run(), OWN, false } };

	EACH_ROW (i, rows)
		assert_int_equal(
			PASSES(EDGE_AT_SEED, MSG_REGISTER,
			       .reg = { rows[i].id, .about = rows[i].about }),
			rows[i].passes);
}

TEST(an_edge_makes_a_seed_neither_forget_nor_dial)
{
	assert_false(PASSES(EDGE_AT_SEED, MSG_GET_PEER_LIST,
			    .get_peer_list.forget = OWN));
	assert_false(PASSES(EDGE_AT_SEED, MSG_GET_PEER_LIST,
			    .get_peer_list.test_seed = server_run().addr));
}

TEST(an_edge_may_ask_a_seed_for_the_last_contacts)
{
	assert_true(
		PASSES(EDGE_AT_SEED, MSG_GET_PEER_LIST,
		       .get_peer_list = { .has_after = true, .heard = true }));
}

TEST(an_edge_calls_and_reports_only_full_members_and_itself)
{
	struct {
		struct identity id;
		bool passes;
	} rows[] = { { server_run(), true },
		     { edge_run(OWN), true },
		     { edge_run(OTHER), false } };

	EACH_ROW (i, rows) {
		assert_int_equal(PASSES(EDGE_AT_SEED, MSG_CONNECT,
					.relay.id = rows[i].id),
				 rows[i].passes);
		assert_int_equal(
			PASSES(EDGE_AT_SEED, MSG_DEATH, .death.id = rows[i].id),
			rows[i].passes);
	}
}

TEST(an_edge_cannot_report_a_death_in_the_name_of_another)
{
	struct identity own = edge_run(OWN);
	struct message m = { MSG_DEATH,
			     .death = { server_run(), server_run().addr } };

	assert_true(passes(EDGE_AT_SEED, &m));
	assert_true(addr_equal(&m.death.reporter, &own.addr));
}

TEST(an_edge_listens_only_at_its_own_address_and_in_no_lan)
{
	struct message m = { MSG_LISTEN,
			     .relay = { edge_run(OWN), .has_local = true,
					server_run().addr } };

	assert_true(passes(EDGE_AT_SEED, &m));
	assert_true(addr_is_none(&m.relay.local));
	assert_false(m.relay.has_local);
	assert_false(
		PASSES(EDGE_AT_SEED, MSG_LISTEN, .relay.id = edge_run(OTHER)));
	assert_false(
		PASSES(EDGE_AT_SEED, MSG_LISTEN, .relay.id = server_run()));
}

TEST(an_edge_reports_no_namesake)
{
	for (enum edge_place place = 0; place < EDGE_PLACES; place++)
		assert_false(PASSES(place, MSG_LIVELINESS,
				    .liveliness.namesake = true));
}

TEST(an_edge_links_as_itself_and_without_a_neighbors_claims)
{
	struct message m = { MSG_PEER_REQUEST,
			     .peer_request = { edge_run(OWN), .neighbors = 5,
					       .urgent = true, .standby = true,
					       .values = true, .listed = true,
					       .about = OWN, .time_ms = 1 } };
	const struct msg_peer_request *r = &m.peer_request;

	assert_true(passes(EDGE_AT_DOOR, &m));
	assert_false(r->urgent || r->standby || r->listed);
	assert_int_equal(r->neighbors, 0);
	assert_int_equal(r->time_ms, 0);
	assert_true(r->values);
	assert_false(PASSES(EDGE_AT_DOOR, MSG_PEER_REQUEST,
			    .peer_request = { edge_run(OWN), .about = OTHER }));
	assert_false(PASSES(EDGE_AT_DOOR, MSG_PEER_REQUEST,
			    .peer_request.id = server_run()));
}

TEST(an_edge_looks_only_for_nothing_or_its_own_key)
{
	struct plain_text own = text_of("seedpeer.deploy.agent." OWN);
	struct {
		struct msg_look look;
		bool passes;
	} rows[] = { { { .names_value = true, own, .saved = true }, true },
		     { { .names_value = true, text_of("price.tea") }, false },
		     { { .names_value = true,
			 text_of("seedpeer.edge." OWN ".pin") },
		       false },
		     { { .names_value = true,
			 text_of("seedpeer.deploy.agent." OTHER) },
		       false },
		     { { .names_value = true, own, .applied = true }, false },
		     { { .names_value = true, own, .keys = text_of(" tea") },
		       false },
		     { { .names_message = true }, false },
		     { { .applied = true }, false },
		     { { .vitals = true }, false },
		     { { .edges = true }, false } };

	EACH_ROW (i, rows)
		assert_int_equal(
			PASSES(EDGE_AT_DOOR, MSG_LOOK, .look = rows[i].look),
			rows[i].passes);
}

TEST(an_edge_asks_only_under_its_own_name)
{
	assert_true(PASSES(EDGE_AT_DOOR, MSG_QUERY, .query.caller = OWN));
	assert_false(PASSES(EDGE_AT_DOOR, MSG_QUERY, .query.caller = OTHER));
}

TEST(of_a_reply_to_a_ping_on_the_link_only_the_nonce_counts)
{
	enum message_type types[] = { MSG_LIVELINESS_REPLY, MSG_PONG };

	EACH_ROW (i, types) {
		struct message m = { types[i],
				     .liveliness_reply = { 9, server_run(), 4,
							   1000, 1, true } };
		const struct msg_liveliness_reply *r = &m.liveliness_reply;

		assert_true(passes(EDGE_ON_LINK, &m));
		assert_int_equal(r->nonce, 9);
		assert_int_equal(r->neighbors + r->keeper_hops + r->steady, 0);
		assert_int_equal(r->time_ms, 0);
	}
}

TEST(an_edge_says_what_it_lacks_but_not_what_exists)
{
	struct message m = { MSG_HAVE, .have = { .ranges.n = 1,
						 .all = true,
						 .more = true,
						 .says_gone = true,
						 .ages.n = 1,
						 .round = 3,
						 .sums.n = 8,
						 .lacks.n = 2,
						 .awaits.n = 1,
						 .size = 5 } };
	const struct msg_have *h = &m.have;

	assert_true(passes(EDGE_ON_LINK, &m));
	assert_int_equal(h->ranges.n + h->ages.n + h->awaits.n + h->size, 0);
	assert_false(h->more || h->says_gone);
	assert_true(h->all);
	assert_int_equal(h->round, 3);
	assert_int_equal(h->sums.n, 8);
	assert_int_equal(h->lacks.n, 2);
}

TEST(a_request_for_messages_grafts_nothing)
{
	struct message m = { MSG_GET_DATA,
			     .get_data = { .ranges.n = 1, .graft = true } };

	assert_true(passes(EDGE_ON_LINK, &m));
	assert_false(m.get_data.graft);
	assert_int_equal(m.get_data.ranges.n, 1);
}

TEST(an_edge_answers_a_call_only_as_itself)
{
	assert_true(PASSES(EDGE_IN_REPLY, MSG_LIVELINESS_REPLY,
			   .liveliness_reply = { .id = edge_run(OWN),
						 .about = OWN " role=shop" }));
	assert_false(PASSES(
		EDGE_IN_REPLY, MSG_LIVELINESS_REPLY,
		.liveliness_reply = { .id = edge_run(OWN), .about = OTHER }));
	assert_false(PASSES(EDGE_IN_REPLY, MSG_LIVELINESS_REPLY,
			    .liveliness_reply.id = server_run()));
	assert_false(
		PASSES(EDGE_IN_REPLY, MSG_VIEW, .view.id = edge_run(OTHER)));
}

TEST(an_edges_view_names_no_other_machine)
{
	struct message m = { MSG_VIEW,
			     .view = { edge_run(OWN), .peers.n = 1,
				       .about = OTHER, .edges.n = 1 } };

	assert_true(passes(EDGE_IN_REPLY, &m));
	assert_int_equal(m.view.peers.n + m.view.edges.n, 0);
	assert_string_equal(m.view.about, "");
	strcpy(m.view.about, OWN " role=shop");
	assert_true(passes(EDGE_IN_REPLY, &m));
	assert_string_equal(m.view.about, OWN " role=shop");
}

TEST(an_edge_may_send_pings_posts_and_the_offered_queries)
{
	static const struct {
		struct msg_query q;
		const char *offered, *refusal;
	} rows[] = { { { .name = CONFIG_QUERY_PING }, "", nullptr },
		     { { .name = "PING" }, "", nullptr },
		     { { .name = "any", .posts = true }, "", nullptr },
		     { { .name = "price" }, "stock price", nullptr },
		     { { .name = "Price" }, "pRICE", nullptr },
		     { { .name = "shop.price" }, "shop.>", nullptr },
		     { { .name = "price" }, "", "edge_queries" },
		     { { .name = "price" }, "prices pric", "edge_queries" },
		     { { .name = "-" }, "price", "edge_queries" },
		     { { .name = "-", .connect = "ssh" }, "ssh >", "connect" },
		     { { .name = "ping", .posts = true, .connect = "ssh" },
		       "",
		       "connect" } };

	EACH_ROW (i, rows) {
		const char *why = edge_gate_query(&rows[i].q, rows[i].offered);

		if (rows[i].refusal == nullptr)
			assert_null(why);
		else
			assert_contains(why != nullptr ? why : "",
					rows[i].refusal);
	}
}

TEST(an_edge_posts_only_under_its_own_name)
{
	struct edge_bond b = own_bond();

	assert_null(edge_gate_sender(&b, OWN));
	assert_non_null(edge_gate_sender(&b, OTHER));
	assert_non_null(edge_gate_sender(&b, ""));
}
