/* A full member and a stolen edge. The input chooses the frames that the edge
 * sends on its link, which reach the node as they do in the reader: through the
 * gate, and also after a Bye.
 *
 * After each frame only the edge's own reports may have changed. The member has
 * the same other values, messages and neighbor as before, has told that
 * neighbor nothing but values, and has sent the edge no key of another
 * machine. */
#include "fuzz.h"

#include "records.h"
#include "value_neighbors.h"

#include "wire/edge_gate.h"
#include "wire/key_scope.h"
#include "wire/machine.h"

#define THIEF "shop1"
#define EVENTS_MAX 200
#define TEXT_MAX 300
#define LIST_MAX 4
#define NEIGHBOR 0 /* its slot */
#define STORED 3   /* messages of the publisher */

/* The member has a value for each key but the last three. */
static const char *const KEYS[] = {
	"price.tea",
	"file~menu",
	DEPLOY_SPACE "release.app",
	KEY_AGENT "shop2",
	KEY_RESULT "app.shop2",
	KEY_RESULT THIEF ".shop2",
	EDGE_SPACE "shop2.pin",
	EDGE_SPACE THIEF ".pin",
	KEY_AGENT THIEF,
	KEY_RESULT "app." THIEF,
	KEY_ANSWER "a.b." THIEF,
	"price.cake",
};
#define STORED_KEYS (COUNT_OF(KEYS) - 3)

/* What the edge must not change. */
struct state {
	struct hash others; /* the sum of all records that are not its own */
	uint64_t messages, runs, wants;
	link_set neighbors;
	bool is_complete;
};

struct world {
	struct fixture *f;
	struct tape in;
	struct edge_bond bond;
	uint8_t slot; /* of the edge's link, or LINK_NONE */
	uint64_t incarnation, frames;
	struct state before;
	/* What the fields of a frame point to. */
	struct range ranges[LIST_MAX];
	struct run_ages ages;
	struct buf bytes;
};

int LLVMFuzzerInitialize(int *, char ***)
{
	return crypto_init() == ERR_OK ? 0 : 1;
}

/* --- what must hold --- */

/* This does not ask key_scope.c, so that a fault there shows. */
static bool is_own_key(struct plain_text key)
{
	const char *const own[] = { KEY_AGENT THIEF, KEY_RESULT "app." THIEF,
				    KEY_ANSWER "a.b." THIEF };

	for (size_t i = 0; i < COUNT_OF(own); i++)
		if (is_same_word(own[i], key.at, key.n))
			return true;
	return is_same_word(machine_key(THIEF).s, key.at, key.n);
}

static struct state state_of(const struct world *w)
{
	const struct node *n = w->f->node;
	struct state s = { .messages = n->g.store.count,
			   .runs = origins_count(&n->g.origins),
			   .wants = n->g.wants.n,
			   .neighbors = n->n.up,
			   .is_complete = n->x->table.complete };
	const struct value *v;

	for (uint32_t i = 0; (v = table_at(&n->x->table, i)) != nullptr; i++) {
		struct plain_text key = value_record(v).key;

		/* Only a frame in text form has other keys than KEYS. */
		if (!is_own_key(key) && (i < STORED_KEYS + 1 ||
					 !edge_may_write_key(&w->bond.id, key)))
			sum_toggle(&s.others, &v->id);
	}
	return s;
}

static void check_state(const struct world *w)
{
	struct state now = state_of(w);

	assert_memory_equal(&now.others, &w->before.others, sizeof now.others);
	assert_int_equal(now.messages, w->before.messages);
	assert_int_equal(now.runs, w->before.runs);
	assert_int_equal(now.wants, w->before.wants);
	assert_int_equal(now.neighbors, w->before.neighbors);
	assert_int_equal(now.is_complete, w->before.is_complete);
}

static void check_values_for_edge(const struct world *w, struct bytes records)
{
	for (struct record r; record_next(&records, &r);) {
		assert_true(edge_may_read_key(&w->bond.id, r.key));
		assert_false(is_same_word(EDGE_SPACE "shop2.pin", r.key.at,
					  r.key.n));
	}
}

/* With `by_frame`, the effects are the node's response to the edge. */
static void check_effects(struct world *w, bool by_frame)
{
	for (size_t i = 0; i < w->f->fx.n; i++) {
		const struct effect *e = &w->f->fx.v[i];
		struct slot_set to = effect_recipients(e);
		bool says = e->kind == EF_SAY;

		assert_true(e->kind != EF_DELIVER && e->kind != EF_LOST);
		if (says && e->say.type == MSG_VALUES &&
		    slot_set_has(&to, w->slot))
			check_values_for_edge(w, e->say.values.records);
		if (by_frame && (says || e->kind == EF_SEND) &&
		    slot_set_has(&to, NEIGHBOR))
			assert_true(says && (e->say.type == MSG_VALUES ||
					     e->say.type == MSG_OFFER));
	}
	if (!link_is_up(&w->f->node->n, w->slot))
		w->slot = LINK_NONE;
	check_state(w);
}

/* --- the edge's frames --- */

static bool coin(struct world *w)
{
	return take(&w->in, 2) == 1;
}

static uint64_t any_number(struct world *w)
{
	unsigned n = take(&w->in, 64);

	return n < 12 ? n : UINT64_C(1) << (n - 11);
}

static struct identity any_run(struct world *w)
{
	return coin(w) ? other_run(take(&w->in, 2)) : *node_run(w->f->node);
}

static struct range_list any_ranges(struct world *w)
{
	size_t n = take(&w->in, LIST_MAX + 1);

	for (struct range *r = w->ranges; r < w->ranges + n; r++) {
		r->run = any_run(w);
		r->first = 1 + take(&w->in, 2 * STORED);
		r->last = r->first + any_number(w);
	}
	return (struct range_list){ w->ranges, n };
}

static struct bytes any_bytes(struct world *w, size_t size)
{
	for (char fill = (char)take(&w->in, 256); w->bytes.len < size;)
		buf_char(&w->bytes, fill);
	return bytes_of(&w->bytes);
}

static void add_machine_record(struct buf *b, const char *name,
			       struct addr address, uint64_t version)
{
	struct machine_key key = machine_key(name);
	struct machine_data data = machine_data(&address, "role=shop");

	record_add(b, &(struct record){
			      .key = text_of(key.s),
			      .writer = text_of(name),
			      .data = { (const void *)data.s, strlen(data.s) },
			      .version = version });
}

static struct bytes any_records(struct world *w)
{
	for (unsigned n = take(&w->in, LIST_MAX + 1); n > 0; n--) {
		unsigned i = take(&w->in, COUNT_OF(KEYS) + 2);
		uint64_t version = 1 + any_number(w);

		if (i < COUNT_OF(KEYS))
			add_record(&w->bytes, KEYS[i], version,
				   coin(w) ? DELETED : take(&w->in, 256));
		else
			add_machine_record(&w->bytes,
					   i > COUNT_OF(KEYS) ? THIEF : "shop2",
					   edge_address(&w->bond.id), version);
	}
	return bytes_of(&w->bytes);
}

static struct msg_have any_have(struct world *w)
{
	struct msg_have h = { .all = coin(w) };

	switch (take(&w->in, 6)) {
	case 0:
		h.ranges = any_ranges(w);
		break;
	case 1:
		h.lacks = any_ranges(w);
		break;
	case 2:
		h.awaits = any_ranges(w);
		break;
	case 3:
		w->ages = (struct run_ages){ any_run(w),
					     any_number(w),
					     1,
					     { { 1 + any_number(w), 0 } } };
		h.ages = (struct ages_list){ &w->ages, 1 };
		break;
	case 4:
		h.round = any_number(w);
		h.sums = any_bytes(w, 8 * (size_t)take(&w->in, 5));
		break;
	default:
		h.ranges = any_ranges(w);
		h.size = any_number(w);
	}
	return h;
}

static struct msg_ids any_ids(struct world *w)
{
	const size_t sizes[] = { 0,
				 SHORT_ID_BYTES,
				 BUCKET_SET_BYTES,
				 CELL_SET_BYTES,
				 (size_t)VALUE_BUCKETS * SHORT_ID_BYTES,
				 (size_t)VALUE_BUCKETS * HASH_BYTES };
	uint64_t round = any_number(w);

	return (struct msg_ids){
		round, any_bytes(w, sizes[take(&w->in, COUNT_OF(sizes))])
	};
}

/* The fields of the other types stay zero. */
static void fill_frame(struct world *w, struct message *m)
{
	unsigned flags = take(&w->in, 256);

	if (m->type == MSG_HAVE)
		m->have = any_have(w);
	if (m->type == MSG_GET_DATA)
		m->get_data = (struct msg_get_data){ any_ranges(w),
						     .graft = flags & 1 };
	if (m->type == MSG_NOT_FOUND)
		m->not_found.ranges = any_ranges(w);
	if (m->type == MSG_LIVELINESS_REPLY || m->type == MSG_PONG)
		m->liveliness_reply = (struct msg_liveliness_reply){
			any_number(w), any_run(w), .neighbors = flags
		};
	if (m->type == MSG_BYE)
		m->bye.reason = flags % (BYE_SHUTDOWN + 1);
	if (m->type == MSG_SUMS)
		m->sums = (struct msg_sums){ any_number(w),     flags & 1,
					     flags & 2,         flags & 4,
					     flags & 8,         flags & 16,
					     .full = flags & 32 };
	if (m->type >= MSG_GET_IDS && m->type <= MSG_EQUAL_CELLS)
		m->ids = any_ids(w);
	if (m->type != MSG_VALUES)
		return;
	m->values = (struct msg_values){ .number = ++w->frames,
					 .records = any_records(w),
					 .save = flags & 1 };
	m->values.round = any_number(w);
	m->values.serial = any_number(w);
	m->values.taken = any_number(w);
}

static void pass_to_node(struct world *w, struct message *m)
{
	struct identity run = other_run(0);

	if (edge_gate_frame(&w->bond, EDGE_ON_LINK, m) != nullptr)
		return;
	if (m->type == MSG_PING || m->type == MSG_PONG)
		m->type = m->type == MSG_PING ? MSG_LIVELINESS
					      : MSG_LIVELINESS_REPLY;
	if (m->type == MSG_MESSAGE)
		(void)hear_new(w->f, w->slot, &run, STORED + 1);
	else
		hear(w->f, w->slot, m);
	check_effects(w, true);
}

static void send_text(struct world *w, const uint8_t *text, size_t n)
{
	struct message m;

	if (codec_decode(text, n, &m, nullptr) != ERR_OK)
		return;
	pass_to_node(w, &m);
	message_clear(&m);
}

/* The codec drops what no frame can express. */
static void send_frame(struct world *w, enum message_type type)
{
	struct message m = { .type = type };
	struct batch *b = nullptr;

	fill_frame(w, &m);
	if (type == MSG_MESSAGE)
		pass_to_node(w, &m);
	else if (codec_encode(&m, &b) == ERR_OK)
		send_text(w, b->bytes + FRAME_HEAD_BYTES,
			  b->items[1].at - FRAME_HEAD_BYTES);
	batch_release(b);
	buf_reset(&w->bytes);
}

/* --- events --- */

static void event_any_frame(struct world *w)
{
	send_frame(w, take(&w->in, MSG_TYPES));
}

static void event_likely_frame(struct world *w)
{
	const enum message_type types[] = { MSG_VALUES,  MSG_VALUES,  MSG_SUMS,
					    MSG_GET_IDS, MSG_IDS_END, MSG_HAVE,
					    MSG_GET_DATA };

	send_frame(w, types[take(&w->in, COUNT_OF(types))]);
}

static void event_text(struct world *w)
{
	size_t n, most = take(&w->in, 256) * TEXT_MAX / 255;
	const uint8_t *text = take_bytes(&w->in, most, &n);

	send_text(w, text, n);
}

static void event_link(struct world *w)
{
	struct message m = { MSG_PEER_REQUEST,
			     .peer_request = daemon_request(0) };
	struct event ev = { EV_REQUEST, .request = { .conn = ++w->f->conns,
						     .from = number_addr(9),
						     .request = &m.peer_request,
						     .bond = w->bond } };

	m.peer_request.id = (struct identity){ ++w->incarnation,
					       edge_address(&w->bond.id) };
	m.peer_request.urgent = coin(w);
	m.peer_request.sums = coin(w);
	assert_null(edge_gate_frame(&w->bond, EDGE_AT_DOOR, &m));
	step(w->f, &ev);
	w->slot = effect_one(w->f, EF_VERDICT)->link;
	w->frames = 0;
	assert_true(is_edge_slot(w->slot));
	check_effects(w, true);
}

static void event_time(struct world *w)
{
	w->f->now += 1 << take(&w->in, 12);
	link_event(w->f, NEIGHBOR, EV_HEARD);
	step_kind(w->f, EV_TICK);
	check_effects(w, false);
}

static void event_drained(struct world *w)
{
	link_event(w->f, w->slot, EV_DRAINED);
	check_effects(w, false);
}

static void set_up(struct world *w)
{
	struct identity publisher = other_run(0);
	struct edge_id other = edge_id_of("shop2", strlen("shop2"));

	w->f = fixture_new(1);
	w->f->values = true;
	fixture_relink(w->f, 0);
	accept_daemon(w->f, NEIGHBOR);
	for (size_t i = 0; i < STORED_KEYS; i++)
		add_record(&w->bytes, KEYS[i], 5, 10);
	add_machine_record(&w->bytes, "shop2", edge_address(&other), 5);
	hear(w->f, NEIGHBOR,
	     &(struct message){ MSG_VALUES,
				.values = { 1, bytes_of(&w->bytes) } });
	buf_reset(&w->bytes);
	assert_non_null(table_at(&w->f->node->x->table, STORED_KEYS));
	table_set_complete(&w->f->node->x->table);
	for (uint64_t seq = 1; seq <= STORED; seq++)
		assert_true(hear_new(w->f, NEIGHBOR, &publisher, seq));
	w->bond = (struct edge_bond){ EDGE_OTHER,
				      edge_id_of(THIEF, strlen(THIEF)) };
	w->before = state_of(w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const events[])(struct world *w) = {
		event_likely_frame, event_likely_frame, event_likely_frame,
		event_any_frame,    event_text,         event_link,
		event_time,         event_drained
	};
	struct world w = { .in = { data, size } };

	set_up(&w);
	event_link(&w);
	for (unsigned i = 0; i < EVENTS_MAX && w.in.n > 0; i++)
		events[take(&w.in, COUNT_OF(events))](&w);
	buf_free(&w.bytes);
	fixture_free(w.f);
	return 0;
}
