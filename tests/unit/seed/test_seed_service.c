/* A whole seed but for its main, asked through real sockets on loopback. Its
 * peers are small servers that answer a Liveliness as they are told. */
#include "io/log/evidence.h"
#include "io/transport/talk.h"
#include "seed/seed.h"

#include "sockets.h"

static struct config config;
static struct seed *seed;
static struct log *quiet;

static int begin(void **state)
{
	static const struct config_log log = { .level = LOG_DEBUG,
					       .color = COLOR_NEVER };
	struct log_options o = { .path = "/dev/null", .config = &log };

	(void)state;
	assert_ok(log_open(&quiet, &o));
	config_init(&config);
	/* Less only where a test waits for the end of it: who is just not run
	 * for a moment is neither silent nor dead. */
	config.seed.handshake_ms = PATIENCE_MS;
	config.seed.idle_ms = PATIENCE_MS;
	config.seed.dial_back_ms = PATIENCE_MS;
	config.seed.verify_connect_ms = PATIENCE_MS;
	config.seed.verify_reply_ms = PATIENCE_MS;
	config.seed.verify_retry_ms = 50;
	return 0;
}

/* Started by each test, when it has set what it wants otherwise. */
static void start_seed_on(int family)
{
	struct addr listen = local_addr(family);
	struct seed_options o = { .config = &config,
				  .log = quiet,
				  .listen = &listen,
				  .listen_count = 1 };

	assert_ok(seed_start(&seed, &o));
}

static void start_seed(void)
{
	start_seed_on(ADDR_V4);
}

static void stop_seed(void)
{
	seed_stop(seed);
	seed_stop(seed); /* as often as one likes */
	seed_join(seed);
	seed = NULL;
}

/* --- the network ---------------------------------------------------------- */

/* What becomes of the next connections; both are 0 once that has happened. */
static atomic_int net_loses; /* so many of them, */
static atomic_int net_error; /* with this error */
static atomic_int net_ms;    /* one takes so long, whatever it was allowed */

enum err __real_sock_connect(int fd, const struct addr *to,
			     int64_t deadline_ms);
static atomic_int net_needs_ms; /* a connect with less time fails */
enum err __wrap_sock_connect(int fd, const struct addr *to,
			     int64_t deadline_ms);
enum err __wrap_sock_connect(int fd, const struct addr *to, int64_t deadline_ms)
{
	usleep((useconds_t)atomic_exchange(&net_ms, 0) * 1000);
	if (clock_left(deadline_ms) < net_needs_ms)
		return ERR_TIMEOUT;
	if (net_loses == 0)
		return __real_sock_connect(fd, to, deadline_ms);
	atomic_fetch_sub(&net_loses, 1);
	return (enum err)net_error;
}

/* --- peers ---------------------------------------------------------------- */

struct peer {
	struct server *server;
	struct identity id;        /* what it registers with */
	atomic_uint_fast64_t says; /* the incarnation it answers with, or 0: it
				    * is mute */
	atomic_int asked;
	atomic_bool holds; /* its first answer, until this is false */
	atomic_bool lies;  /* answers another question */
	struct hash lease;
	struct rejects rejects; /* of its server */
};

/* Of one test. */
static struct peer peers[8];
static size_t peer_count;

static void peer_serve(void *ctx, struct conn *c)
{
	struct peer *p = ctx;
	struct message in, out;
	struct talk t;

	talk_accept(&t, NULL, c->fd, &c->waker, FRAME_BODY_STRANGER_MAX);
	while (talk_recv(&t, &in, SOON) == ERR_OK) {
		uint64_t says = p->says;

		assert_int_equal(in.type, MSG_LIVELINESS);
		if (atomic_fetch_add(&p->asked, 1) == 0)
			while (p->holds)
				usleep(1000);
		out = (struct message){ .type = MSG_LIVELINESS_REPLY };
		out.liveliness_reply.nonce = in.liveliness.nonce;
		out.liveliness_reply.nonce ^= p->lies;
		out.liveliness_reply.id = p->id;
		out.liveliness_reply.id.incarnation = says;
		message_clear(&in);
		if (says != 0 && talk_send(&t, &out, SOON) != ERR_OK)
			break;
	}
	talk_close(&t);
}

/* With incarnation 1000, known to nobody yet; stopped when the test ends. */
static struct peer *peer_at(struct addr where)
{
	struct peer *p = &peers[peer_count++];
	struct server_config c = { .name = "peer",
				   .listen = where,
				   .connections_max = 100,
				   .serve = peer_serve,
				   .ctx = p,
				   .rejects = &p->rejects };

	assert_true(peer_count <= COUNT_OF(peers));
	memset(p, 0, sizeof *p);
	p->id.incarnation = 1000;
	p->says = 1000;
	assert_ok(server_open(&p->server, &c, &p->id.addr));
	assert_ok(server_start(p->server));
	return p;
}

static void peer_stop(struct peer *p)
{
	if (!p->server)
		return;
	server_stop(p->server);
	server_join(p->server);
	p->server = NULL;
}

static int end(void **state)
{
	(void)state;
	if (seed)
		stop_seed();
	while (peer_count > 0)
		peer_stop(&peers[--peer_count]);
	log_close(quiet);
	return 0;
}

/* --- conversations -------------------------------------------------------- */

static void dial(struct talk *t)
{
	assert_ok(talk_open(t, NULL, &seed->self.addr, NULL, SOON));
}

static void say(struct talk *t, const struct message *m)
{
	assert_ok(talk_send(t, m, SOON));
}

static struct message ask_on(struct talk *t, const struct message *m,
			     enum message_type want)
{
	struct message got;

	assert_ok(talk_ask(t, m, want, &got, SOON));
	return got;
}

static struct message ask(const struct message *m, enum message_type want)
{
	struct message got;
	struct talk t;

	dial(&t);
	got = ask_on(&t, m, want);
	talk_close(&t);
	return got;
}

/* The addresses of a list are freed with it: what a test wants to know of
 * them is kept here. */
struct list {
	struct msg_peer_list list;
	struct addr peers[WANT_LIST_MAX];
};

static struct list ask_list(const struct message *m)
{
	struct message got = ask(m, MSG_PEER_LIST);
	struct list l = { .list = got.peer_list };

	for (size_t i = 0; i < got.peer_list.peers.n; i++)
		l.peers[i] = got.peer_list.peers.v[i];
	message_clear(&got);
	assert_int_equal(l.list.registered, m->type == MSG_REGISTER);
	return l;
}

static struct list say_register(const struct identity *id,
				const struct hash *lease)
{
	struct message m = { .type = MSG_REGISTER,
			     .reg = { .id = *id, .want = WANT_REGISTER_MAX } };

	if (lease) {
		m.reg.has_lease = true;
		m.reg.lease = *lease;
	}
	return ask_list(&m);
}

/* Does the seed list that run of p, if it asks without a lease? */
static bool lists(const struct peer *p, uint64_t incarnation)
{
	struct identity id = { incarnation, p->id.addr };

	return say_register(&id, NULL).list.reachable;
}

static struct peer *peer_new(void)
{
	return peer_at(local_addr(ADDR_V4));
}

/* A peer that the seed lists. */
static struct peer *peer_listed(void)
{
	struct peer *p = peer_new();
	struct list l = say_register(&p->id, NULL);

	assert_true(l.list.reachable);
	p->lease = l.list.lease;
	return p;
}

static struct list get_list(void)
{
	struct message m = { .type = MSG_GET_PEER_LIST,
			     .get_peer_list = { WANT_LIST_MAX } };

	return ask_list(&m);
}

static uint64_t known(void)
{
	return get_list().list.count;
}

static bool handed_out(const struct peer *p)
{
	struct list l = get_list();

	for (size_t i = 0; i < l.list.peers.n; i++)
		if (addr_equal(&l.peers[i], &p->id.addr))
			return true;
	return false;
}

static enum death_verdict say_death(const struct identity *id,
				    enum death_reason reason,
				    const struct hash *lease)
{
	struct message m = { .type = MSG_DEATH };

	m.death.id = *id;
	m.death.reason = reason;
	if (lease) {
		m.death.has_lease = true;
		m.death.lease = *lease;
	}
	return ask(&m, MSG_DEATH_REPLY).death_reply.verdict;
}

static void report(const struct peer *p)
{
	assert_int_equal(say_death(&p->id, DEATH_SILENT, NULL),
			 VERDICT_VERIFYING);
}

static bool is_zero(const struct hash *h)
{
	const struct hash zero = { { 0 } };

	return crypto_equal(h, &zero);
}

static uint64_t status(const char *key)
{
	struct buf b = { 0 };
	char pattern[64];
	const char *at;
	uint64_t n;

	seed_status(seed, &b);
	snprintf(pattern, sizeof pattern, "\"%s\":", key);
	assert_non_null(buf_text(&b));
	at = strstr(buf_text(&b), pattern);
	assert_non_null(at);
	n = strtoull(at + strlen(pattern), NULL, 10);
	buf_free(&b);
	return n;
}

/* Do these stand in what the seed knows of that peer, in this order? */
static bool knows(const struct peer *p, const char *const *texts)
{
	struct buf b = { 0 };
	const char *at = NULL;

	if (evidence_print(seed->evidence, &p->id.addr, false, &b))
		at = buf_text(&b);
	for (; at != NULL && *texts != NULL; texts++)
		at = strstr(at, *texts);
	buf_free(&b);
	return at != NULL;
}
#define KNOWS(p, ...) knows(p, (const char *const[]){ __VA_ARGS__, NULL })

#define SEED_TEST(name) TEST_WITH(name, begin, end)

/* --- R2 ------------------------------------------------------------------- */

SEED_TEST(who_answers_is_listed_and_told_of_those_before)
{
	static const int families[] = { ADDR_V4, ADDR_V6 };

	for (size_t i = 0; i < COUNT_OF(families); i++) {
		struct peer *p, *next;
		struct list l;

		start_seed_on(families[i]);
		p = peer_at(local_addr(families[i]));
		l = say_register(&p->id, NULL);
		assert_true(l.list.reachable);
		assert_int_equal(p->asked, 1);
		assert_int_equal(l.list.count, 1);
		assert_int_equal(l.list.peers.n, 0);
		assert_int_equal(l.list.period_ms, config.seed.period_ms);
		assert_false(is_zero(&l.list.lease));
		assert_true(addr_same_host(&l.list.you, &p->id.addr));
		next = peer_at(local_addr(families[i]));
		l = say_register(&next->id, NULL);
		assert_int_equal(l.list.count, 2);
		assert_int_equal(l.list.peers.n, 1);
		assert_true(addr_equal(&l.peers[0], &p->id.addr));
		assert_true(handed_out(p) && handed_out(next));
		assert_int_equal(status("registers"), 2);
		stop_seed();
	}
}

SEED_TEST(who_does_not_answer_is_not_listed)
{
	struct peer *p[4];

	config.seed.dial_back_ms = 400;
	start_seed();
	for (size_t i = 0; i < COUNT_OF(p); i++)
		p[i] = peer_new();
	peer_stop(p[0]);
	p[1]->says = 0;
	p[2]->says = 999;
	p[3]->lies = true;
	for (size_t i = 0; i < COUNT_OF(p); i++) {
		struct list l = say_register(&p[i]->id, NULL);

		assert_false(l.list.reachable);
		assert_true(is_zero(&l.list.lease));
	}
	assert_false(say_register(&seed->self, NULL).list.reachable);
	assert_int_equal(known(), 0);
	assert_int_equal(status("unreachable"), 4);
	assert_true(KNOWS(p[0], "Z dialed: ",
			  "Z not listed: the address does not answer"));
}

SEED_TEST(another_hosts_address_is_listed_only_with_allow_foreign)
{
	for (unsigned allowed = 0; allowed < 2; allowed++) {
		struct addr other = local_addr(ADDR_V4);
		struct peer *p;
		struct list l;

		other.ip[3] = 2;
		p = peer_at(other);
		config.seed.allow_foreign = allowed;
		start_seed();
		peer_listed();
		l = say_register(&p->id, NULL);
		assert_int_equal(l.list.reachable, allowed);
		assert_int_equal(is_zero(&l.list.lease), !allowed);
		assert_int_equal(l.list.peers.n, allowed);
		assert_int_equal(l.list.count, 1 + allowed);
		assert_int_equal(p->asked, allowed);
		assert_int_equal(status("foreign"), !allowed);
		stop_seed();
	}
}

SEED_TEST(a_peer_of_another_network_is_not_listed_and_told_of_nobody)
{
	static const struct {
		const char *ours, *theirs;
		bool listed;
	} rows[] = {
		{ "red", "blue", false },
		{ "red", "red", true },
		{ "red", "", true },
		{ "", "blue", true },
	};

	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		struct message m = { .type = MSG_REGISTER,
				     .reg.want = WANT_REGISTER_MAX };
		struct peer *p = peer_new();
		const char *why;
		struct list l;

		assert_ok(config_set(&config, "peer", "network", rows[i].ours,
				     &why));
		start_seed();
		peer_listed();
		m.reg.id = p->id;
		strcpy(m.reg.network, rows[i].theirs);
		l = ask_list(&m);
		assert_int_equal(l.list.reachable, rows[i].listed);
		assert_int_equal(l.list.peers.n, rows[i].listed);
		assert_string_equal(l.list.network, rows[i].ours);
		assert_int_equal(p->asked, rows[i].listed);
		assert_int_equal(status("network"), !rows[i].listed);
		stop_seed();
	}
}

/* Nobody is dialed back for that. */
SEED_TEST(a_renewal_tells_the_lease_only_to_who_shows_it)
{
	struct hash wrong = { { 1 } };
	struct peer *p;
	struct list l;

	start_seed();
	p = peer_listed();
	p->says = 0;
	l = say_register(&p->id, NULL);
	assert_true(l.list.reachable && is_zero(&l.list.lease));
	l = say_register(&p->id, &wrong);
	assert_true(l.list.reachable && is_zero(&l.list.lease));
	l = say_register(&p->id, &p->lease);
	assert_true(crypto_equal(&l.list.lease, &p->lease));
	assert_int_equal(p->asked, 1);
}

SEED_TEST(another_run_replaces_the_known_one_once_proven)
{
	struct peer *p;

	start_seed();
	p = peer_listed();
	assert_false(lists(p, 2000));
	assert_true(lists(p, 1000));
	p->says = 2000;
	assert_true(lists(p, 2000));
	assert_int_equal(say_death(&p->id, DEATH_LEFT, &p->lease),
			 VERDICT_ALIVE);
	assert_false(lists(p, 500));
	assert_int_equal(status("older"), 1);
	p->says = 500; /* its clock was set back */
	assert_true(lists(p, 500));
	assert_int_equal(known(), 1);
}

/* The old run answered the dial-back, and then a new one took its place. */
SEED_TEST(a_proof_that_a_newer_run_overtook_counts_no_more)
{
	struct message m = { .type = MSG_REGISTER }, got;
	struct peer *p;
	struct talk t;

	start_seed();
	p = peer_new();
	p->holds = true;
	m.reg.id = p->id;
	dial(&t);
	say(&t, &m);
	EVENTUALLY(p->asked == 1);
	p->says = 2000;
	assert_true(lists(p, 2000));
	p->holds = false;
	assert_ok(talk_recv(&t, &got, SOON));
	assert_false(got.peer_list.reachable);
	message_clear(&got);
	talk_close(&t);
	assert_int_equal(say_death(&p->id, DEATH_RESET, NULL), VERDICT_ALIVE);
}

SEED_TEST(a_full_seed_lists_nobody_else_but_helps)
{
	struct list l;

	config.seed.peers_max = 1;
	start_seed();
	peer_listed();
	l = say_register(&peer_new()->id, NULL);
	assert_false(l.list.reachable);
	assert_true(is_zero(&l.list.lease));
	assert_int_equal(l.list.count, 1);
	assert_int_equal(l.list.peers.n, 1);
	assert_int_equal(status("full"), 1);
}

/* --- R14 ------------------------------------------------------------------ */

SEED_TEST(who_leaves_with_its_lease_is_gone_at_once)
{
	struct identity later;
	struct peer *p;

	start_seed();
	p = peer_listed();
	later = p->id;
	later.incarnation = 1001;
	assert_int_equal(say_death(&later, DEATH_LEFT, &p->lease),
			 VERDICT_UNKNOWN);
	EVENTUALLY(status("deaths_refuted") ==
		   1); /* the listed run is verified */
	assert_int_equal(say_death(&p->id, DEATH_LEFT, &p->lease),
			 VERDICT_REMOVED);
	assert_int_equal(known(), 0);
	assert_int_equal(say_death(&p->id, DEATH_LEFT, &p->lease),
			 VERDICT_UNKNOWN);
	assert_int_equal(p->asked, 2);
	assert_int_equal(status("deaths"), 3);
	assert_int_equal(status("deaths_confirmed"), 1);
	assert_true(KNOWS(p, "Z reported as left by ", ": removed\n"));
	assert_true(KNOWS(p, "Z reported as left, when it was not listed"));
}

SEED_TEST(a_forged_death_never_removes_a_live_peer)
{
	struct hash forged = { { 7 } };
	struct peer *p;

	start_seed();
	p = peer_listed();
	for (int i = 0; i < 60; i++) {
		struct identity id = p->id;

		id.incarnation = i % 3 == 0 ? 0 : id.incarnation;
		assert_int_equal(say_death(&id, (enum death_reason)(i % 4),
					   i / 4 % 2 ? &forged : NULL),
				 VERDICT_VERIFYING);
		assert_int_equal(known(), 1);
	}
	/* The lease with another reason than left is not enough either. */
	assert_int_equal(say_death(&p->id, DEATH_SILENT, &p->lease),
			 VERDICT_VERIFYING);
	EVENTUALLY(handed_out(p));
	assert_int_equal(status("deaths_confirmed"), 0);
	EVENTUALLY(status("deaths_refuted") > 0); /* a moment after */
}

/* One is gone, one accepts and is mute, and another run answers for one. */
SEED_TEST(true_deaths_are_found)
{
	struct peer *p[3];

	config.seed.verify_reply_ms = 300;
	start_seed();
	for (size_t i = 0; i < COUNT_OF(p); i++)
		p[i] = peer_listed();
	peer_stop(p[0]);
	p[1]->says = 0;
	p[2]->says = 2000;
	for (size_t i = 0; i < COUNT_OF(p); i++)
		report(p[i]);
	EVENTUALLY(known() == 0);
	EVENTUALLY(status("deaths_confirmed") == 3);
	assert_int_equal(status("deaths_refuted"), 0);
	EVENTUALLY(KNOWS(p[0], "Z dialed: answered, after ",
			 "Z listed, incarnation 1000\n",
			 "Z reported as silent by 127.0.0.1:", ": verifying\n",
			 "Z dialed: refused, after ",
			 "Z dialed: refused, after ", "Z removed: refused\n"));
	EVENTUALLY(KNOWS(p[1], "Z removed: "));
}

/* What a check of a living peer finds when the next connections fare so. */
static bool is_kept(int loses, enum err error, int ms)
{
	struct message m = { .type = MSG_DEATH }, got;
	struct peer *p = peer_listed();
	struct talk t;

	m.death.id = p->id;
	dial(&t);
	net_error = (int)error;
	net_loses = loses;
	net_ms = ms;
	got = ask_on(&t, &m, MSG_DEATH_REPLY);
	assert_int_equal(got.death_reply.verdict, VERDICT_VERIFYING);
	talk_close(&t);
	EVENTUALLY(KNOWS(p, "Z kept: ") || KNOWS(p, "Z removed: "));
	return KNOWS(p, "Z kept: ");
}

SEED_TEST(one_connection_that_failed_is_not_enough)
{
	start_seed();
	assert_true(is_kept(1, ERR_TIMEOUT, 0));
	assert_true(is_kept(1, ERR_REFUSED, 0));
	assert_true(is_kept(1, ERR_UNREACHED, 0));
	assert_false(is_kept(2, ERR_TIMEOUT, 0));
	assert_false(is_kept(2, ERR_UNREACHED, 0));
}

SEED_TEST(a_route_that_returns_in_time_keeps_the_peer)
{
	start_seed();
	assert_true(is_kept(5, ERR_NO_ROUTE, 0));
}

SEED_TEST(a_peer_without_a_route_is_removed)
{
	config.seed.verify_connect_ms = 100;
	start_seed();
	assert_false(is_kept(1000, ERR_NO_ROUTE, 0));
	net_loses = 0;
}

SEED_TEST(a_lack_of_descriptors_or_memory_removes_nobody)
{
	static const enum err own[] = { ERR_SYSTEM, ERR_NOMEM };
	struct peer *p;

	start_seed();
	p = peer_listed();
	EACH_ROW (i, own) {
		struct message m = { .type = MSG_DEATH, .death.id = p->id };
		struct talk t;

		dial(&t);
		net_error = (int)own[i];
		net_loses = 2;
		(void)ask_on(&t, &m, MSG_DEATH_REPLY);
		talk_close(&t);
		EVENTUALLY(net_loses == 0);
		EVENTUALLY(handed_out(p));
	}
	assert_int_equal(status("deaths_confirmed"), 0);
}

SEED_TEST(a_peer_behind_a_queue_of_four_seconds_is_kept)
{
	config.seed.verify_connect_ms = 3000;
	config.seed.dial_back_ms = PATIENCE_MS;
	start_seed();
	net_needs_ms = 4000;
	assert_true(is_kept(0, ERR_OK, 0));
	net_needs_ms = 0;
}

/* The check of a mute peer lasts 2 s, and this one keeps renewing. */
SEED_TEST(a_renewal_earns_another_check_up_to_three)
{
	struct peer *p;

	config.seed.verify_reply_ms = 2000;
	start_seed();
	p = peer_listed();
	p->says = 0;
	report(p);
	for (int check = 1; check <= 3; check++) {
		EVENTUALLY(p->asked == 1 + check);
		usleep(2000); /* leases count in milliseconds */
		assert_int_equal(say_register(&p->id, NULL).list.period_ms, 4000);
	}
	EVENTUALLY(known() == 0);
	assert_int_equal(p->asked, 1 + 3);
}

SEED_TEST(a_report_by_the_checked_peer_counts_as_a_renewal)
{
	struct message m = { .type = MSG_DEATH };
	struct peer *p;

	config.seed.verify_reply_ms = 2000;
	start_seed();
	p = peer_listed();
	p->says = 0;
	report(p);
	EVENTUALLY(p->asked == 2);
	usleep(2000);
	m.death.id = seed->self;
	m.death.reporter = p->id.addr;
	ask(&m, MSG_DEATH_REPLY);
	p->says = 1000;
	EVENTUALLY(status("deaths_refuted") == 1);
}

static int64_t lease_end_ms(const struct peer *p)
{
	struct registry_entry e = { 0 };

	mutex_lock(&seed->mu);
	(void)!registry_get(seed->registry, &p->id.addr, clock_ms(), &e);
	mutex_unlock(&seed->mu);
	assert_true(e.verifying);
	return e.expires_ms;
}

/* All reports come from 127.0.0.1. */
SEED_TEST(a_report_renews_only_a_reporter_on_the_senders_host)
{
	config.seed.allow_foreign = true;
	start_seed();
	for (uint8_t host = 1; host <= 2; host++) {
		struct message m = { .type = MSG_DEATH };
		struct addr where = local_addr(ADDR_V4);
		struct peer *p;
		int64_t end_ms;

		where.ip[3] = host;
		p = peer_at(where);
		assert_true(lists(p, 1000));
		p->says = 0;
		report(p);
		end_ms = lease_end_ms(p);
		usleep(2000); /* leases count in milliseconds */
		m.death.id = seed->self;
		m.death.reporter = p->id.addr;
		ask(&m, MSG_DEATH_REPLY);
		assert_int_equal(lease_end_ms(p) > end_ms, host == 1);
	}
}

/* It was stopped: nobody had its time to answer. */
SEED_TEST(a_seed_that_was_away_while_it_connected_accuses_nobody)
{
	config.seed.verify_connect_ms = 100;
	config.seed.verify_reply_ms = 2000;
	start_seed();
	assert_true(is_kept(0, ERR_OK, 2200));
}

/* Nor does a renewal end the check, and there is only one. */
SEED_TEST(while_it_is_checked_it_is_not_handed_out)
{
	struct peer *p;

	start_seed();
	p = peer_listed();
	p->says = 0;
	for (int i = 0; i < 20; i++)
		report(p);
	assert_false(handed_out(p));
	assert_true(say_register(&p->id, &p->lease).list.reachable);
	assert_false(handed_out(p));
	assert_int_equal(known(), 1);
	EVENTUALLY(p->asked == 2);
}

SEED_TEST(when_nobody_is_free_to_check_the_answer_is_busy)
{
	struct peer *p[3];

	config.seed.verify_max = 1;
	config.seed.verify_queue = 1;
	start_seed();
	for (int i = 0; i < 3; i++) {
		p[i] = peer_listed();
		p[i]->says = 0;
	}
	report(p[0]);
	EVENTUALLY(p[0]->asked == 2);
	report(p[1]);
	assert_int_equal(say_death(&p[2]->id, DEATH_SILENT, NULL),
			 VERDICT_BUSY);
	assert_false(handed_out(p[0]) || handed_out(p[1]));
	assert_true(handed_out(p[2]));
}

/* --- R17 ------------------------------------------------------------------ */

SEED_TEST(a_lapsed_lease_is_checked_and_the_dead_removed)
{
	struct peer *alive, *dead;

	config.seed.period_ms = 50;
	start_seed();
	alive = peer_listed();
	dead = peer_listed();
	peer_stop(dead);
	EVENTUALLY(known() == 1);
	EVENTUALLY(KNOWS(alive, "Z did not renew its lease", "Z kept: alive"));
	EVENTUALLY(alive->asked > 2);
	assert_int_equal(known(), 1);
	/* These were nobody's reports. */
	assert_int_equal(status("deaths_confirmed"), 0);
	assert_int_equal(status("deaths_refuted"), 0);
}

/* --- the connection ------------------------------------------------------- */

SEED_TEST(several_questions_may_follow_each_other)
{
	struct message m = { .type = MSG_LIVELINESS }, got;
	int64_t before_ms = clock_wall_ms();
	struct talk t;

	start_seed();
	dial(&t);
	m.liveliness.nonce = NONCE_MAX;
	got = ask_on(&t, &m, MSG_LIVELINESS_REPLY);
	assert_int_equal(got.liveliness_reply.nonce, NONCE_MAX);
	assert_true(identity_equal(&got.liveliness_reply.id, &seed->self));
	assert_int_equal(got.liveliness_reply.neighbors, 0);
	assert_in_range(got.liveliness_reply.time_ms, before_ms,
			clock_wall_ms());
	m = (struct message){ .type = MSG_GET_PEER_LIST };
	for (int i = 0; i < 20; i++) {
		got = ask_on(&t, &m, MSG_PEER_LIST);
		message_clear(&got);
	}
	talk_close(&t);
	assert_int_equal(status("lists"), 20);
}

/* A frame whose head says this of its body. */
static void send_frame(struct talk *t, uint8_t version, uint32_t body_bytes,
		       const char *body)
{
	struct frame_head h = { .body_bytes = body_bytes };
	uint8_t frame[100];
	size_t n = FRAME_HEAD_BYTES + strlen(body);

	frame_head_write(&h, frame);
	frame[0] = version;
	memcpy(frame + FRAME_HEAD_BYTES, body, strlen(body));
	assert_ok(sock_send(t->fd, frame, n, SOON));
}

/* The seed ends the connection unasked. */
static void assert_ends(struct talk *t)
{
	char byte;
	size_t got;
	enum err e = sock_recv(t->fd, &byte, 1, &got, SOON);

	assert_true(e == ERR_CLOSED || e == ERR_RESET);
	talk_close(t);
}

SEED_TEST(a_breach_ends_the_connection_and_is_counted)
{
	static const struct {
		uint8_t version;
		uint32_t bytes;
		const char *body, *reason;
		uint64_t count;
	} rows[] = {
		{ 2, 2, "{}", "version", 1 },
		{ 1, FRAME_BODY_STRANGER_MAX + 1, "", "oversized", 1 },
		{ 1, UINT32_MAX, "", "oversized", 2 },
		{ 1, 0, "", "oversized", 3 },
		{ 1, 2, "{]", "malformed", 1 },
		{ 1, 19, "{\"type\":\"Register\"}", "malformed", 2 },
	};
	struct message bye = { .type = MSG_BYE };
	struct talk t;

	start_seed();
	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		dial(&t);
		send_frame(&t, rows[i].version, rows[i].bytes, rows[i].body);
		assert_ends(&t);
		assert_int_equal(status(rows[i].reason), rows[i].count);
	}
	dial(&t);
	say(&t, &bye);
	assert_ends(&t);
	assert_int_equal(status("unexpected"), 1);
}

/* A type that nobody knows is passed over. */
SEED_TEST(who_has_asked_may_stay_until_idle_without_a_word)
{
	struct message m = { .type = MSG_GET_PEER_LIST }, got;
	struct talk t;

	config.seed.idle_ms = 300;
	start_seed();
	dial(&t);
	send_frame(&t, 1, 18, "{\"type\":\"Weather\"}");
	got = ask_on(&t, &m, MSG_PEER_LIST);
	message_clear(&got);
	assert_ends(&t);
	assert_int_equal(status("unknown"), 1);
	assert_int_equal(status("handshake"), 0);
	assert_int_equal(status("truncated"), 0);
}

SEED_TEST(silence_and_half_a_frame_are_ended_in_time)
{
	int64_t started_ms = clock_ms();
	struct talk t;

	config.seed.handshake_ms = 300;
	start_seed();
	dial(&t);
	assert_ends(&t);
	dial(&t);
	send_frame(&t, 1, 24, "{\"type\":\"Get Peer List\"");
	assert_ends(&t);
	assert_true(clock_ms() - started_ms >= 600);
	assert_int_equal(status("handshake"), 2);
}

/* One check waits for a reply, one for its second try, a dial-back for an
 * answer, a connection for its first word, and one, after its dial-back, for
 * its next. */
SEED_TEST(it_stops_at_once_whatever_it_is_doing)
{
	struct message m = { .type = MSG_REGISTER }, got;
	struct peer *mute, *gone;
	struct talk asking, idle, done;
	int64_t started_ms;

	config.seed.dial_back_ms = 60000;
	config.seed.verify_reply_ms = 60000;
	config.seed.verify_retry_ms = 60000;
	config.seed.handshake_ms = 60000;
	config.seed.idle_ms = 60000;
	start_seed();
	mute = peer_listed();
	gone = peer_listed();
	peer_stop(gone);
	mute->says = 0;
	report(mute);
	report(gone);
	m.reg.id = peer_new()->id;
	dial(&done);
	got = ask_on(&done, &m, MSG_PEER_LIST);
	message_clear(&got);
	m.reg.id = mute->id;
	m.reg.id.incarnation = 2000;
	dial(&asking);
	dial(&idle);
	say(&asking, &m);
	EVENTUALLY(mute->asked == 3);
	started_ms = clock_ms();
	stop_seed();
	assert_true(clock_ms() - started_ms < 30000);
	talk_close(&asking);
	talk_close(&idle);
	talk_close(&done);
}

TEST_WITH(only_a_renewal_that_wants_no_peers_omits_the_machines, begin, end)
{
	struct message m = { .type = MSG_REGISTER,
			     .reg = { .about = "shop", .machine = true } };

	start_seed();
	m.reg.id = peer_new()->id;
	m.reg.lease = ask_list(&m).list.lease;
	assert_int_equal(ask_list(&m).list.machines.n, 1);
	m.reg.has_lease = true;
	assert_int_equal(ask_list(&m).list.machines.n, 0);
	m.reg.want = 1;
	assert_int_equal(ask_list(&m).list.machines.n, 1);
}
