/* Both ends of the local socket: the gateway reads the bytes of clients, and a
 * client or a member that hands over reads the bytes of a daemon.
 *
 * Byte 0 selects the end, and bytes 1 and 2 are settings (see configure). Each
 * further line is an action, chosen by its first character:
 *
 *   {...   a frame with this body    r...  raw bytes
 *   e      end of the connection     b     writes block, or no longer
 *   x      writes fail               kN    at most N bytes at a time
 *   tN     time passes
 *   l      a neighbor comes or goes  n...  it sends this control frame
 *   mRSN   it sends N + 1 messages   g     it is congested, or no longer
 *   cN     gateway: use client N     pN    client: publish
 *   d      client: drain the queue   +...  the action, and the next one at once
 */
#include "local_world.h"

#include "engine/client/client.h"
#include "engine/client/handover.h"
#include "engine/gateway/local.h"
#include "engine/values/values_impl.h"

static struct profile profile;
static struct client *client;
static struct tape input;
static uint64_t numbered; /* messages whose numbers a client was told */

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	return 0;
}

/* --- actions --- */

static void add_bytes(struct tape line, bool framed)
{
	struct frame_head head = { .body_bytes = (uint32_t)line.n };
	uint8_t bytes[FRAME_HEAD_BYTES];

	frame_head_write(&head, bytes);
	if (framed)
		buf_add(&world.current->in, bytes, sizeof bytes);
	buf_add(&world.current->in, line.p, line.n);
}

static void neighbor_publishes(struct tape *line)
{
	struct identity run = other_run(take(line, 4));
	uint64_t first = 1 + take(line, 48);
	struct batch *b = batch_of(&run, first, first + take(line, 16), "text");

	hear_slice(world.f, 0, batch_all(b), 0, 0);
	batch_release(b);
}

/* A neighbor that offers no ages is a minimal client. */
static void request_neighbor(bool ages)
{
	request_as(world.f, &(struct msg_peer_request){ .id = number_id(1),
							.ages = ages,
							.inquires = ages });
}

static void act_as_neighbor(unsigned action, struct tape *line)
{
	bool linked = world.f->shadow != 0;
	struct message m;

	if (action == 'l') {
		world.changed_ms = ++world.f->now;
		if (linked)
			link_down(world.f, 0, DOWN_RESET);
		else
			request_neighbor(take(line, 2));
	} else if (action == 'm' && linked) {
		neighbor_publishes(line);
	} else if (action == 'n' && linked &&
		   codec_decode(line->p, line->n, &m, NULL) == ERR_OK) {
		if (m.type == MSG_HAVE || m.type == MSG_NOT_FOUND)
			hear(world.f, 0, &m);
		message_clear(&m);
	}
}

static void drain(void)
{
	struct sub_event e;

	while (sub_read(world.member.sub, &e, 1, 4096) > 0) {
		if (e.kind != SUB_MISSED)
			assert_in_range(e.range.first, 1, e.range.last);
		if (e.kind == SUB_MESSAGES) {
			struct slice v = sub_event_slice(&e);

			check_slice(&v);
		}
		batch_release(e.batch);
	}
}

static void act_as_program(unsigned action, struct tape *line)
{
	struct line text = { .text = "text", .bytes = 4 };
	size_t sent;

	if (action == 'd')
		drain();
	for (unsigned n = take(line, 8); action == 'p' && n > 0; n--)
		assert_int_equal(client_send(client, &text, 1, &sent), ERR_OK);
}

static void act(struct tape line)
{
	struct tape whole = line;
	unsigned action = take(&line, 256);

	world.current->ended |= action == 'e';
	world.current->broken |= action == 'x';
	world.current->blocked ^= action == 'b';
	world.congested ^= action == 'g';
	if (action == '{' || action == 'r') {
		add_bytes(action == '{' ? whole : line, action == '{');
	} else if (action == 'k') {
		world.piece = 1 + take(&line, 256);
	} else if (action == 't') {
		world.f->now += INT64_C(50) << take(&line, 12);
		hear_all_links(world.f);
		step_kind(world.f, EV_TICK);
	} else if (action == 'c' && world.idle == NULL) {
		world.current = &world.connections[take(&line, CONNECTIONS)];
		world.calling = !world.current->open;
	} else if (client != NULL) {
		act_as_program(action, &line);
	} else {
		act_as_neighbor(action, &line);
	}
}

static void play(void)
{
	struct tape *in = &world.script;

	for (bool more = true; more && in->n > 0;) {
		const uint8_t *end = memchr(in->p, '\n', in->n);
		struct tape line;

		more = *in->p == '+';
		if (more)
			take(in, 1);
		line.p = take_bytes(in,
				    end != NULL ? (size_t)(end - in->p) : in->n,
				    &line.n);
		take(in, 1);
		act(line);
	}
}

/* --- the gateway --- */

static void check_gateway_frame(struct connection *c, const struct message *m)
{
	assert_int_equal(m->type == MSG_PEER_REPLY, c->frames == 0);
	if (m->type == MSG_PEER_REPLY) {
		c->accepted = m->peer_reply.verdict == PEER_ACCEPTED;
		c->values = m->peer_reply.values;
	} else {
		assert_true(c->accepted);
		assert_int_equal(m->type == MSG_VALUE_REPLY, c->values);
	}
	if (m->type == MSG_MESSAGE && world.f->config.security.require_signed)
		assert_true(m->message.is_signed);
	if (m->type == MSG_RECEIPT && m->receipt.state == RECEIPT_NUMBERED)
		numbered += m->receipt.ranges.v->last -
			    m->receipt.ranges.v->first + 1;
}

/* Does the work of the values' thread, or else the next action. */
static void serve_values(void)
{
	struct values *v = world.member.values;

	if (v->queue == NULL || writes_execute_next(v))
		play();
}

static void run_gateway(void)
{
	struct values values = { .me = &world.member, .busy_ms = INT64_MAX };
	struct local *l = local_listen(&world.member);
	bool broke = false;

	assert_non_null(l);
	mutex_init(&values.mu);
	world.member.values = &values;
	world.serve = serve_values;
	numbered = 0;
	world.check = check_gateway_frame;
	world.calling = true;
	while (world.script.n > 0) {
		play();
		for (size_t i = 0; i < CONNECTIONS; i++)
			broke |= world.connections[i].broken;
		world_run_gateway();
		world_run_gateway();
		/* A client gets the seqs before anything is published. */
		assert_true(broke || stats(world.f).published <= numbered);
	}
	local_end(l, world.f->now + 5);
	local_free(l);
	assert_true(values.queue == NULL && values.watches == NULL);
	mutex_destroy(&values.mu);
	assert_int_equal(world.member.counters.clients, 0);
}

/* --- the client --- */

static bool is_keyed(void)
{
	return *world.f->config.security.key_file != '\0';
}

static bool input_has(const char *text)
{
	return memmem(input.p, input.n, text, strlen(text)) != NULL;
}

static void check_client_frame(struct connection *c, const struct message *m)
{
	assert_false(is_keyed() && world.foreign_daemon);
	assert_int_equal(m->type == MSG_FOLLOW, c->frames == 0);
	assert_true(m->type == MSG_FOLLOW || c->accepted);
}

static bool attach(struct attach *a)
{
	struct buf why = { 0 };
	enum daemon_offer offer;

	world.check = check_client_frame;
	world.idle = play;
	a->profile = &profile;
	a->config = &world.f->config;
	a->stop_fd = -1;
	offer = attach_daemon(a, &why);
	assert_int_equal(why.len == 0, offer == OFFER_FULL);
	assert_int_equal(world.current->open, offer >= OFFER_PARTIAL);
	assert_true(!a->too_old || offer == OFFER_UNFIT);
	buf_free(&why);
	world.current->accepted = offer >= OFFER_PARTIAL;
	/* Raw bytes may bring the key id in pieces. */
	if (offer >= OFFER_PARTIAL && is_keyed() && !world.key_unreadable)
		assert_true(input_has(KEY_ID) || input_has("\nr") ||
			    input_has("+r"));
	return offer >= OFFER_PARTIAL;
}

static void tend(void)
{
	struct client_state before = client_state(client), after;
	struct pollfd fds[CLIENT_FDS];

	client_watch(client, fds);
	poll(fds, CLIENT_FDS, 0);
	client_tend(client, fds);
	after = client_state(client);
	assert_in_range(after.confirmed, before.confirmed, after.added);
	assert_true(after.unsent <= after.added - after.confirmed);
	assert_int_equal(after.connected, world.current->open);
}

static void ignore(void *ctx)
{
	(void)ctx;
}

static void run_client(void)
{
	struct attach *link;

	world.member.sub =
		sub_new(&(struct sub_options){ .config = &world.f->config,
					       .filter = profile.topics,
					       .max_bytes = 512,
					       .ordered = profile.ordered,
					       .checkpoint = profile.since_last,
					       .ready = ignore });
	client = client_new(&world.member);
	link = client_connection(client);
	link->receive = profile.subscribes;
	link->since_ms = START_MS;
	while (world.script.n > 0) {
		if (link->conn.fd < 0 && attach(link)) {
			link->resumes = true;
			client_on_connected(client);
		} else {
			play();
		}
		tend();
		tend();
	}
	client_close(client);
	sub_finish(world.member.sub);
	drain();
	client_free(client);
	client = NULL;
	sub_free(world.member.sub);
}

static void run_handover(void)
{
	struct attach link = { .conn.fd = -1 };
	struct batch *b = batch_of(node_run(world.f->node), 1, 3, "text");

	publish_batch(world.f, b);
	batch_release(b);
	if (attach(&link)) {
		size_t unread = world.script.n + world.current->in.len +
				inbox_partial(&link.conn.inbox);

		/* A daemon that sent nothing more cannot have confirmed
		 * anything. */
		if (handover(&world.member, &link) && unread == 0)
			assert_true(identity_equal(&link.daemon,
						   node_run(world.f->node)));
	}
	framed_close(&link.conn);
}

/* --- one input --- */

static void configure(struct config *c, unsigned member, unsigned program)
{
	const char *why;

	assert_int_equal(config_set_text(c, "seeds.a=a:1", &why), ERR_OK);
	c->gossip.catch_up = (member & 1) == 0;
	c->security.require_signed = (member & 2) != 0;
	if ((member & 4) != 0)
		c->gossip.store_messages = 8;
	if ((member & 8) != 0)
		strcpy(c->security.key_file, "/dev/null");
	world.key_unreadable = (member & 16) != 0;
	world.foreign_daemon = (member & 32) != 0;
	profile.publishes = true;
	profile.subscribes = (program & 1) == 0;
	profile.ordered = (program & 2) != 0;
	profile.since_last = (program & 4) != 0;
	profile.topics = (program & 8) != 0 ? "a.*" : "";
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const ends[])(void) = { run_gateway, run_client,
					      run_handover };
	unsigned end, member;

	input = (struct tape){ data, size };
	world = (struct world){ .script = input,
				.f = fixture_new(0),
				.current = world.connections,
				.piece = SIZE_MAX,
				.changed_ms = START_MS };
	end = take(&world.script, COUNT_OF(ends));
	member = take(&world.script, 64);
	configure(&world.f->config, member, take(&world.script, 16));
	world.f->values = ends[end] == run_gateway;
	fixture_relink(world.f, 0);
	world.member.config = &world.f->config;
	mutex_init(&world.member.publish_mu);
	history_init(&world.member.history);
	ends[end]();
	for (size_t i = 0; i < CONNECTIONS; i++) {
		assert_false(world.connections[i].open);
		buf_free(&world.connections[i].in);
	}
	history_free(&world.member.history);
	mutex_destroy(&world.member.publish_mu);
	fixture_free(world.f);
	return 0;
}
