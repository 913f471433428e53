/* The exchange of values between a full member and an edge (R35). Both ends are
 * real; a test can hold their frames back, lose them, or write its own. */
#include "core/values/edge_values.h"

#include "core/values/expected.h"
#include "core/values/table/edge_table.h"
#include "records.h"
#include "wire/machine.h"

#define REPORT "seedpeer.deploy.result.app.shop1"
#define OWN_PIN "seedpeer.edge.shop1.pin"
#define OTHER_PIN "seedpeer.edge.shop2.pin"
#define FRAMES_MAX 256

/* A daemon, reduced to its exchange and one link. */
struct end {
	struct config config;
	struct neighbors n;
	struct link_state links[ALL_SLOTS];
	struct effects fx;
	struct step s;
	uint8_t slot;
	/* The frames that the other end has yet to get. */
	struct {
		struct message m;
		struct buf bytes;
	} sent[FRAMES_MAX];
	size_t head, tail;
	bool watches;
	unsigned counts[MSG_VALUES + 1]; /* of all frames sent, by type */
	size_t records, ids, refusals;
};

static struct end server, shop;
static struct edge_id shop1;

static struct value_table *table(struct end *e)
{
	return &e->s.x->table;
}

static struct value_link *link_of(struct end *e)
{
	return &e->s.x->links[e->slot];
}

static struct bytes *bytes_in(struct message *m)
{
	if (m->type == MSG_SUMS)
		return nullptr;
	return m->type == MSG_VALUES ? &m->values.records : &m->ids.bytes;
}

static void enqueue(struct end *e, const struct message *m)
{
	auto frame = &e->sent[e->tail++ % FRAMES_MAX];
	struct bytes *b, rest;

	assert_compare(e->tail - e->head, <, FRAMES_MAX);
	assert_true(m->type >= MSG_SUMS && m->type <= MSG_VALUES);
	e->counts[m->type]++;
	frame->m = *m;
	if ((b = bytes_in(&frame->m)) == nullptr)
		return;
	buf_reset(&frame->bytes);
	buf_add(&frame->bytes, b->at, b->n);
	rest = *b = bytes_of(&frame->bytes);
	e->ids += m->type == MSG_IDS ? rest.n / SHORT_ID_BYTES : 0;
	for (struct record r; m->type == MSG_VALUES && record_next(&rest, &r);)
		e->records++;
}

/* Carries out the effects of the last call. */
static void collect(struct end *e)
{
	for (size_t i = 0; i < e->fx.n; i++) {
		const struct effect *f = &e->fx.v[i];

		if (f->kind == EF_SAY)
			enqueue(e, &f->say);
		e->watches |= f->kind == EF_WATCH;
		e->refusals += f->kind == EF_VALUES && f->link == e->slot;
	}
	effects_clear(&e->fx);
}

static void hear(struct end *e, struct message m)
{
	exchange_on_frame(&e->s, e->slot, &m);
	collect(e);
}

/* Delivers the oldest frame of that end, or reports that its link has drained.
 * Returns false if there is nothing to do. */
static bool advance(struct end *from)
{
	if (from->head < from->tail) {
		hear(from == &server ? &shop : &server,
		     from->sent[from->head++ % FRAMES_MAX].m);
		return true;
	}
	if (!from->watches)
		return false;
	from->watches = false;
	exchange_link_drained(&from->s, from->slot);
	collect(from);
	return true;
}

static void deliver_all(void)
{
	while (advance(&server) || advance(&shop))
		continue;
}

static void tick(struct end *e, int64_t ms)
{
	e->s.now += ms;
	if (exchange_deadline(&e->s) <= e->s.now)
		exchange_tick(&e->s, false);
	collect(e);
}

static void run_for(int64_t ms)
{
	for (deliver_all(); ms > 0; ms -= 100) {
		tick(&server, 100);
		tick(&shop, 100);
		deliver_all();
	}
}

static void link_up(struct end *e, uint8_t slot, struct addr far)
{
	e->slot = slot;
	e->links[slot] = (struct link_state){ .up = true,
					      .values = true,
					      .info.id.addr = far };
	e->n.up |= link_bit(slot);
	if (is_edge_slot(slot))
		slot_set_add(&e->n.edges, slot);
	exchange_link_up(&e->s, slot);
	collect(e);
}

static void link_down(struct end *e, uint8_t slot)
{
	e->links[slot].up = false;
	e->n.up &= (link_set)~link_bit(slot);
	slot_set_remove(&e->n.edges, slot);
	e->head = e->tail;
	exchange_link_down(&e->s, slot);
	collect(e);
}

/* Replaces the link, if there is one. No frame is delivered yet. */
static void relink(void)
{
	if (shop.n.up != 0) {
		link_down(&server, server.slot);
		link_down(&shop, shop.slot);
	}
	link_up(&server, shop.n.is_edge ? ALL_SLOTS - 1 : 0, shop.n.self.addr);
	link_up(&shop, 0, server.n.self.addr);
}

static void meet(void)
{
	relink();
	deliver_all();
}

static void set_shop_role(bool edge)
{
	shop.n.is_edge = edge;
	shop.n.self.addr = addr_relayed(shop1.b, edge ? EDGE_PORT : 4000);
	assert_true(exchange_follow_role(&shop.s));
	assert_false(exchange_follow_role(&shop.s));
}

static void init(struct end *e)
{
	memset(e, 0, sizeof *e);
	config_init(&e->config);
	effects_init(&e->fx);
	e->n.config = &e->config;
	e->n.links = e->links;
	e->n.slots = ALL_SLOTS;
	e->s = (struct step){
		.n = &e->n, .x = exchange_new(1), .now = 1000, .out = &e->fx
	};
	assert_true(exchange_reserve_slots(e->s.x, ALL_SLOTS));
}

static int setup(void **state)
{
	(void)state;
	shop1 = edge_id_of("shop1", 5);
	init(&server);
	init(&shop);
	table_set_complete(table(&server));
	set_shop_role(true);
	return 0;
}

static void release(struct end *e)
{
	for (size_t i = 0; i < FRAMES_MAX; i++)
		buf_free(&e->sent[i].bytes);
	exchange_free(e->s.x);
	effects_free(&e->fx);
}

static int teardown(void **state)
{
	(void)state;
	release(&server);
	release(&shop);
	return 0;
}

#define EDGE_TEST(name) TEST_WITH(name, setup, teardown)

static void store(struct end *e, const char *key, uint64_t version, size_t size)
{
	assert_int_equal(
		merge_record(table(e), key, version, size, TABLE_UNLIMITED),
		ERR_OK);
}

static void store_many(struct end *e, const char *prefix, unsigned n,
		       uint64_t version)
{
	char key[64];

	while (n-- > 0) {
		(void)snprintf(key, sizeof key, "%s.%u", prefix, n);
		store(e, key, version, 10);
	}
}

static void write_value(struct end *e, const char *key, uint64_t version,
			size_t size)
{
	store(e, key, version, size);
	table(e)->written = ++table(e)->serial;
	exchange_changed(&e->s);
	collect(e);
}

static uint64_t version_at(struct end *e, const char *key)
{
	const struct value *v = table_find(table(e), text_of(key));

	return v != nullptr ? value_record(v).version : 0;
}

static bool is_newer(const char *key)
{
	return table_find(table(&shop), text_of(key))->newer;
}

/* Sends the server records as a modified edge would. */
static void forge(const struct buf *records, struct msg_values m)
{
	m.number = ++link_of(&shop)->sent;
	m.records = bytes_of(records);
	hear(&server, (struct message){ .type = MSG_VALUES, .values = m });
}

/* --- what travels --- */

EDGE_TEST(an_edge_gets_the_common_keys_and_its_own_private_ones)
{
	store(&server, "price", 1, 1);
	store(&server, OWN_PIN, 1, 1);
	store(&server, OTHER_PIN, 1, 1);
	meet();
	write_value(&server, OTHER_PIN, 2, 1);
	write_value(&server, OWN_PIN, 2, VALUE_MAX);
	deliver_all();
	assert_int_equal(version_at(&shop, "price"), 1);
	assert_int_equal(version_at(&shop, OWN_PIN), 2);
	assert_int_equal(server.records, 3);
	assert_true(table(&shop)->complete);
}

/* Neither end searches its table then. */
EDGE_TEST(private_keys_of_others_do_not_make_the_tables_differ)
{
	store_many(&server, "price", 50, 1);
	store_many(&shop, "price", 50, 1);
	store(&server, OWN_PIN, 1, 1);
	store(&shop, OWN_PIN, 1, 1);
	store_many(&server, OTHER_PIN, 50, 1);
	meet();
	assert_int_equal(server.counts[MSG_GET_IDS] + shop.counts[MSG_GET_IDS],
			 0);
	assert_true(edge_has_compared(&shop.s));
}

EDGE_TEST(a_large_table_is_compared_without_the_keys_of_others)
{
	store_many(&server, "price", 8200, 1);
	store_many(&shop, "price", 8200, 1);
	store_many(&server, OTHER_PIN, 20000, 1);
	store(&server, "tea", 1, 1);
	store(&shop, REPORT, 1, 1);
	meet();
	assert_int_equal(server.counts[MSG_CELLS] + shop.counts[MSG_CELLS], 2);
	assert_in_range(shop.ids, 1, 12);
	assert_in_range(server.ids, 0, 6);
	assert_int_equal(server.records + shop.records, 2);
	assert_int_equal(table(&shop)->newer, 0);
}

EDGE_TEST(an_edges_own_write_is_acknowledged_and_it_acknowledges_nothing)
{
	meet();
	write_value(&shop, REPORT, 1, VALUE_MAX);
	write_value(&server, "price", 1, 1);
	deliver_all();
	assert_int_equal(version_at(&server, REPORT), 1);
	assert_compare(shop.s.x->taken, >=, table(&shop)->written);
	forge(&(struct buf){},
	      (struct msg_values){ .taken = table(&server)->serial });
	assert_int_equal(server.s.x->taken, 0);
}

EDGE_TEST(an_edge_whose_disk_fails_is_acknowledged_from_the_servers_disk)
{
	meet();
	exchange_on_disk(&shop.s, &(struct ev_values_disk){ .fails = true });
	write_value(&shop, REPORT, 1, 1);
	deliver_all();
	assert_int_equal(shop.s.x->taken, 0);
	exchange_on_disk(&server.s, &(struct ev_values_disk){
					    .saved = table(&server)->serial });
	collect(&server);
	deliver_all();
	assert_int_equal(shop.s.x->taken, table(&shop)->written);
}

/* --- a modified edge --- */

EDGE_TEST(a_forbidden_record_is_dropped_reported_and_not_acknowledged)
{
	SCOPED_BUF records = {};
	unsigned replies;

	store(&server, "price", 1, 1);
	meet();
	replies = server.counts[MSG_VALUES];
	add_record(&records, "price", 2, 1);
	add_record(&records, REPORT, 2, 1);
	forge(&records, (struct msg_values){ .serial = 1 });
	assert_int_equal(version_at(&server, "price"), 1);
	assert_int_equal(version_at(&server, REPORT), 2);
	assert_int_equal(server.refusals, 1);
	assert_int_equal(server.counts[MSG_VALUES], replies);
}

EDGE_TEST(an_edges_complete_table_completes_no_server)
{
	table(&server)->complete = false;
	table_set_complete(table(&shop));
	meet();
	run_for(10000);
	assert_false(table(&server)->complete || server.s.x->informed);
}

static void forge_machine_record(uint64_t version)
{
	struct machine_data data = machine_data(&shop.n.self.addr, "");
	SCOPED_BUF records = {};

	record_add(&records,
		   &(struct record){ .key = text_of("$shop1"),
				     .data = { (void *)data.s, strlen(data.s) },
				     .version = version });
	forge(&records, (struct msg_values){});
}

EDGE_TEST(an_edge_can_rewrite_its_machine_record_only_rarely)
{
	store(&server, REPORT, 1, 1);
	meet();
	for (uint64_t version = 1; version <= 20; version++) {
		forge_machine_record(version);
		forge_machine_record(1); /* loses, and so costs nothing */
	}
	assert_int_equal(version_at(&server, "$shop1"), 8);
	write_value(&shop, REPORT, 2, 1);
	run_for(59900);
	assert_int_equal(version_at(&server, REPORT), 2);
	forge_machine_record(21);
	run_for(100);
	forge_machine_record(22);
	forge_machine_record(23);
	assert_int_equal(version_at(&server, "$shop1"), 22);
}

EDGE_TEST(an_edge_gets_only_a_few_comparisons_at_once_and_then_the_last)
{
	struct message sums = { .type = MSG_SUMS };

	store(&server, "price", 1, 1);
	relink();
	for (sums.sums.round = 1; sums.sums.round <= 50; sums.sums.round++) {
		sums.sums.again = sums.sums.round == 40;
		hear(&server, sums);
	}
	tick(&server, 3999);
	assert_int_equal(server.counts[MSG_GET_IDS], 8);
	assert_int_equal(server.counts[MSG_SUMS], 1);
	tick(&server, 1);
	assert_int_equal(link_of(&server)->answers, 50);
	assert_int_equal(server.counts[MSG_SUMS], 2);
}

EDGE_TEST(the_sums_of_cells_are_sent_once_in_a_comparison)
{
	static const uint8_t none[BUCKET_SET_BYTES];

	store(&server, "price", 1, 1);
	relink();
	advance(&shop);
	for (int i = 0; i < 3; i++)
		hear(&server,
		     (struct message){ .type = MSG_GET_CELLS,
				       .ids = { 1, { none, sizeof none } } });
	assert_int_equal(server.counts[MSG_CELLS], 1);
}

/* --- records that a server could not store --- */

EDGE_TEST(a_full_server_asks_again_after_ever_longer_pauses)
{
	server.config.store.values_max = 100;
	meet();
	write_value(&shop, REPORT, 1, 1000);
	run_for(3900);
	assert_int_equal(shop.records, 1);
	run_for(8000);
	assert_int_equal(shop.records, 2);
	assert_true(table(&server)->complete);
	assert_int_equal(shop.s.x->taken, 0);

	server.config.store.values_max = 1 << 20;
	run_for(200);
	assert_int_equal(shop.s.x->taken, table(&shop)->written);
	assert_int_equal(link_of(&server)->retry_pause_ms, 0);
	run_for(60000);
	assert_int_equal(shop.records, 3);
}

/* --- newer records --- */

EDGE_TEST(an_edge_keeps_and_flags_what_its_server_lacks)
{
	static const struct {
		const char *key;
		bool flagged, sent;
	} rows[] = {
		{ "price", true, false },
		{ "file~menu", true, false },
		{ OWN_PIN, true, false },
		{ OTHER_PIN, false, false },
		{ "$alpha", false, false },
		{ "seedpeer.deploy.release.app.1", false, false },
		{ REPORT, false, true },
	};

	EACH_ROW (i, rows)
		store(&shop, rows[i].key, 5, i % 2 ? 1 : DELETED);
	store(&shop, "stale", 1, 1);
	store(&server, "stale", 2, 1);
	store(&server, "price", 1, 1);
	meet();
	EACH_ROW (i, rows) {
		assert_int_equal(is_newer(rows[i].key), rows[i].flagged);
		assert_int_equal(version_at(&server, rows[i].key) == 5,
				 rows[i].sent);
	}
	assert_int_equal(table(&shop)->newer, 3);
	assert_int_equal(server.refusals, 0);
}

EDGE_TEST(an_equal_or_later_record_clears_a_flag)
{
	store_many(&shop, "price", 4, 5);
	meet();
	write_value(&server, "price.0", 4, 10);
	write_value(&server, "price.1", 5, 10);
	write_value(&server, "price.2", 6, DELETED);
	deliver_all();
	assert_true(is_newer("price.0") && is_newer("price.3"));
	assert_int_equal(table(&shop)->newer, 2);

	link_down(&shop, 0);
	link_down(&server, server.slot);
	assert_false(edge_has_compared(&shop.s));
	assert_int_equal(table(&shop)->newer, 2);
	store(&server, "price.0", 5, 10);
	store(&server, "price.3", 5, 10);
	meet();
	assert_int_equal(table(&shop)->newer, 0);
}

EDGE_TEST(a_comparison_counts_only_once_both_ends_have_answered)
{
	store(&server, "tea", 1, 1);
	store(&shop, "cake", 1, 1);
	relink();
	do
		assert_int_equal(edge_has_compared(&shop.s), is_newer("cake"));
	while (advance(&server) || advance(&shop));
	assert_true(edge_has_compared(&shop.s));
	assert_false(edge_has_compared(&server.s));
}

/* The server's list of ids must not overtake the records that replace the
 * edge's. */
EDGE_TEST(an_import_during_the_comparison_makes_no_old_value_newer)
{
	store_many(&server, "price", 6000, 1);
	store_many(&shop, "price", 6000, 1);
	store(&shop, REPORT, 1, 1);
	relink();
	while (shop.counts[MSG_GET_IDS] == 0)
		assert_true(advance(&server) || advance(&shop));
	store_many(&server, "price", 6000, 2);
	exchange_changed(&server.s);
	collect(&server);
	while (advance(&shop) || advance(&server))
		assert_int_equal(table(&shop)->newer, 0);
	assert_int_equal(version_at(&server, REPORT), 1);
}

EDGE_TEST(an_edge_that_has_missed_a_frame_flags_nothing_until_it_has_it)
{
	store(&shop, "cake", 1, 1);
	store(&shop, "tea", 1, 1);
	store(&server, "tea", 2, 1);
	relink();
	while (server.records == 0)
		assert_true(advance(&server) || advance(&shop));
	server.sent[(server.tail - 1) % FRAMES_MAX].m.values =
		(struct msg_values){ .number = ++link_of(&server)->sent,
				     .round = 1 };
	deliver_all();
	assert_int_equal(table(&shop)->newer, 0);
	assert_false(edge_has_compared(&shop.s));
	run_for(2000);
	assert_true(is_newer("cake") && !is_newer("tea"));
	assert_true(edge_has_compared(&shop.s));
}

EDGE_TEST(an_edge_whose_table_has_refused_records_flags_nothing)
{
	store(&shop, "tea", 1, 1);
	table(&server)->complete = false;
	table_note_refusal(table(&shop));
	meet();
	assert_int_equal(table(&shop)->newer, 0);
	assert_false(edge_has_compared(&shop.s));
}

EDGE_TEST(an_edge_compares_again_when_a_second_link_has_closed)
{
	meet();
	shop.links[1] = shop.links[0];
	shop.n.up |= link_bit(1);
	assert_false(edge_has_compared(&shop.s));
	store(&server, "tea", 1, 1);
	store(&shop, "tea", 1, 1);
	table_set_newer(table(&shop), table_at(table(&shop), 0), true);
	link_of(&server)->position = table(&server)->serial;
	link_down(&shop, 1);
	deliver_all();
	assert_false(is_newer("tea"));
	assert_true(edge_has_compared(&shop.s));
}

/* --- completeness --- */

static void complete_server(void)
{
	table_set_complete(table(&server));
	exchange_changed(&server.s);
	collect(&server);
	deliver_all();
}

EDGE_TEST(an_edge_becomes_complete_only_when_its_server_does)
{
	table(&server)->complete = false;
	meet();
	run_for(10000);
	assert_false(table(&shop)->complete);
	complete_server();
	assert_true(table(&shop)->complete);
	assert_int_equal(server.counts[MSG_SUMS], 2);
}

static void meet_as_incomplete_full_members(void)
{
	set_shop_role(false);
	table(&server)->complete = false;
	meet();
}

EDGE_TEST(completion_is_announced_to_neighbors_only_in_a_network_with_edges)
{
	meet_as_incomplete_full_members();
	complete_server();
	assert_int_equal(server.counts[MSG_SUMS], 1);
	server.s.x->edges_listed = true;
	complete_server();
	assert_true(table(&shop)->complete);
}

EDGE_TEST(an_edges_machine_record_also_shows_a_network_with_edges)
{
	meet_as_incomplete_full_members();
	table(&server)->edges = 1;
	complete_server();
	assert_true(table(&shop)->complete);
}

EDGE_TEST(a_former_edge_asks_until_a_neighbor_is_complete)
{
	meet_as_incomplete_full_members();
	run_for(3900);
	assert_true(table(&server)->complete && !table(&shop)->complete);
	run_for(100);
	assert_true(table(&shop)->complete);
	run_for(60000);
	assert_int_equal(shop.counts[MSG_SUMS], 2);
}

EDGE_TEST(edges_are_served_unless_the_table_is_being_filled)
{
	assert_true(exchange_serves_edges(&server.s, false));
	assert_false(exchange_serves_edges(&(struct step){}, true));
	table_set_complete(table(&shop));
	assert_false(exchange_serves_edges(&shop.s, true));
	set_shop_role(false);
	assert_false(exchange_serves_edges(&shop.s, true));

	table(&server)->complete = false;
	assert_false(exchange_serves_edges(&server.s, false));
	assert_true(exchange_serves_edges(&server.s, true));
	table(&server)->refused = true;
	assert_true(exchange_serves_edges(&server.s, false));
	table(&server)->refused = false;
	relink();
	assert_false(exchange_serves_edges(&server.s, true));
	deliver_all();
	assert_true(exchange_serves_edges(&server.s, false));
}

EDGE_TEST(a_new_table_misses_an_edge_for_good)
{
	static struct expected expected;
	struct member_record listed = { .id.addr = shop.n.self.addr,
					.about = "shop1" };

	table(&server)->complete = false;
	server.s.x->informed = true;
	server.config.security.require_signed = true;
	store(&server, "$shop1", 1, DELETED);
	expected_add(&expected, &server.s, &(struct member_list){ &listed, 1 });
	assert_true(server.s.x->edges_listed);
	assert_ptr_equal(expected_missing(&expected, &server.s),
			 expected.machines.v);
	assert_int_equal(expected_presence(&expected, &server.s,
					   &expected.machines.v[0], 0),
			 PRESENCE_EDGE);
	assert_null(expected_missing(&expected, &shop.s));
	table_note_refusal(table(&server));
	assert_null(expected_missing(&expected, &server.s));
}

/* --- changes of role --- */

EDGE_TEST(an_erased_key_is_never_sent_and_returns_to_a_full_member)
{
	store(&shop, OTHER_PIN, 5, 1);
	store(&shop, OTHER_PIN "2", 5, 1);
	store(&server, OTHER_PIN, 5, 1);
	assert_int_equal(table_erase(table(&shop), 0), ERR_OK);
	assert_int_equal(table_erase(table(&shop), 1), ERR_OK);
	store(&shop, "tea", 1, 1);
	set_shop_role(false);
	meet();
	assert_int_equal(version_at(&shop, OTHER_PIN), 5);
	assert_int_equal(shop.records, 1);
	assert_true(table(&shop)->complete);
}

EDGE_TEST(an_edge_with_another_name_starts_over)
{
	table_set_complete(table(&shop));
	shop1.b[0] ^= 1;
	set_shop_role(true);
	assert_false(table(&shop)->complete);
	assert_memory_equal(&table(&shop)->edge, &shop1, sizeof shop1);
}
