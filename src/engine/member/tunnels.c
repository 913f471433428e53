#include "engine/member/tunnels.h"

#include "core/tunnel_timer.h"
#include "io/net/seed_names.h"
#include "io/os/clock.h"
#include "io/os/pool.h"
#include "io/transport/seed_talk.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

/* The initial pause before a failed tunnel is dialed again. It doubles each
 * time. */
#define PAUSE_MS 250
#define PAUSE_MAX_MS 8000
/* After following a seed to a new address, a tunnel stays there this long,
 * because DNS answers may alternate. */
#define STAY_MS 60000
/* The most relayed connections that are being accepted at once. */
#define CALLS_MAX 64
/* The most relayed connections that may wait to be accepted. */
#define RINGS_MAX 1024
#define ACCEPT_PAUSE_MS 50
/* The time limit for accepting a relayed connection, from when the seed
 * announces it. */
#define ACCEPT_MS 10000

struct tunnel {
	/* Must be first: the job is cast back to this struct. */
	struct job job;
	struct tunnel *prev, *next;
	struct tunnels *owner;
	struct config_seed seed;
	struct identity self;
	struct addr address; /* The address at which the seed has answered. */
	/* Until this time, the tunnel ignores changes of the seed's address. */
	int64_t stay_ms;
	/* The seed has moved, and this tunnel leads to its old address. The
	 * tunnel's thread writes this under tunnels.mu. */
	bool former;
	/* The tunnel is replaced or no longer needed, so its thread must
	 * end. */
	atomic_bool obsolete;
	/* The members that this seed sees behind the same router. Guarded by
	 * tunnels.mu. */
	struct addr lan[LAN_MAX];
	size_t lan_count;
	/* The first attempt to connect has ended. The tunnel's thread writes
	 * this under tunnels.mu. */
	bool tried;
	bool warned;
};

struct call {
	/* Must be first: the job is cast back to this struct. */
	struct job job;
	struct member *me;
	struct addr seed;
	struct msg_relay ring;
	int64_t deadline_ms;
};

struct tunnels {
	struct member *me;
	on_tunnel *tell;
	on_attempt *note;
	link_lister *list_links;
	struct addr bound; /* The local address on which the member listens. */
	struct pool *threads, *calls;
	/* The number of working tunnels to seeds' current addresses, and to
	 * their former ones. */
	atomic_size_t open, formers;
	struct mutex mu; /* tunnels.mu, which guards the fields below. */
	struct cond tried;
	struct tunnel *tunnels;
	/* tunnels_restart has run, so a new tunnel may replace one that was
	 * down, and must tell the node when it opens. */
	atomic_bool restarted;
	bool stopped;
};

/* Sleeps for a random time between half of `ms` and all of it. */
static enum err sleep_with_jitter(struct waker *w, int64_t ms)
{
	uint8_t chance;

	crypto_random(&chance, sizeof chance);
	return waker_sleep(w, clock_ms() + ms - ms / 2 * chance / UINT8_MAX);
}

/* --- accepting relayed connections --- */

/* Accepts a relayed connection by dialing the seed, and hands the socket to the
 * member's server. The dial is retried, because a seed limits the new
 * connections from one router. */
static void accept_relayed_connection(const struct call *c, struct waker *w)
{
	struct message accept = { .type = MSG_ACCEPT, .relay = c->ring };
	int64_t deadline_ms = c->deadline_ms;
	struct talk t;

	for (int64_t ms = ACCEPT_PAUSE_MS;
	     talk_open(&t, &c->me->to_seeds, &c->seed, w, deadline_ms) !=
	     ERR_OK;
	     ms *= 2)
		if (clock_ms() >= deadline_ms ||
		    sleep_with_jitter(w, ms) == ERR_STOPPED)
			return;
	talk_post(&t, &accept);
	talk_strip(&t);
	server_receive(c->me->server, talk_take_fd(&t), &c->ring.id.addr);
	talk_close(&t);
}

static void run_accept_job(struct job *job, struct waker *w, bool stopped)
{
	const struct call *c = (struct call *)job;

	if (!stopped && clock_ms() < c->deadline_ms)
		accept_relayed_connection(c, w);
	free(job);
}

static void queue_incoming_call(const struct tunnel *l,
				const struct msg_relay *ring)
{
	struct call *c = malloc(sizeof *c);

	if (c == nullptr)
		return;
	*c = (struct call){ .job.run = run_accept_job,
			    l->owner->me,
			    l->address,
			    *ring,
			    clock_ms() + ACCEPT_MS };
	if (pool_submit(l->owner->calls, &c->job) != ERR_OK)
		free(c);
}

/* --- opening and serving one tunnel --- */

static void store_lan_members(struct tunnel *l, const struct msg_relay *m)
{
	struct addr_list lan = m->lan;

	for (size_t i = 0; i < MIN(lan.n, m->locals.n); i++)
		if (!addr_equal(&lan.v[i], &l->self.addr))
			relays_note_lan(
				keys_relays(l->owner->me->to_peers.keys),
				(struct lan_route){ lan.v[i], m->locals.v[i] });
	mutex_lock(&l->owner->mu);
	for (l->lan_count = 0; l->lan_count < lan.n; l->lan_count++)
		l->lan[l->lan_count] = lan.v[l->lan_count];
	mutex_unlock(&l->owner->mu);
}

static void start_tunnel_locked(struct tunnels *r, struct tunnel model)
	NEEDS(r->mu);

/* If the seed's name now resolves elsewhere, opens a second tunnel to the new
 * address. The old tunnel stays open for callers that still use the old
 * address; an even older one is closed. */
static void follow_seed_address_change(struct tunnel *l)
{
	struct tunnels *r = l->owner;

	if (l->former || clock_ms() < l->stay_ms ||
	    !seed_names_has_moved_from(&l->seed, &l->address))
		return;
	log_event(r->me->log, LOG_INFO, KIND_PEER, WAY_NONE, "relay",
		  &l->address, "seed %s has moved to another address",
		  l->seed.name);
	mutex_lock(&r->mu);
	for (struct tunnel *o = r->tunnels; o != nullptr; o = o->next)
		if (o->former && config_seed_same(&o->seed, &l->seed))
			o->obsolete = true;
	l->former = true;
	r->formers++;
	r->open--;
	if (!r->stopped && !l->obsolete)
		start_tunnel_locked(
			r, (struct tunnel){ .seed = l->seed,
					    .self = l->self,
					    .stay_ms = clock_ms() + STAY_MS,
					    .tried = true });
	mutex_unlock(&r->mu);
}

/* Lets the links that leave the LAN put off the tunnel's ping. */
static void let_links_vouch(const struct tunnels *r, struct tunnel_timer *timer)
{
	struct lan_routes lan = relays_lan(keys_relays(r->me->to_peers.keys));
	struct neighbor links[LINK_SLOTS];
	size_t n = r->list_links(r->me->hub, links);

	for (size_t i = 0; i < n; i++) {
		bool is_in_lan = false;

		for (size_t k = 0; k < lan.n; k++)
			is_in_lan |=
				addr_equal(&lan.v[k].member, &links[i].id.addr);
		if (!is_in_lan)
			tunnel_timer_note_link(timer, &links[i]);
	}
}

/* Pings the seed and accepts the connections that it announces, until the
 * tunnel fails or is obsolete. */
static enum err serve_tunnel(struct tunnel *l, struct talk *t,
			     const struct config_liveness *c)
{
	const struct message ping = { .type = MSG_LIVELINESS };
	struct tunnel_timer timer =
		tunnel_timer_start(c, t->far_ms, clock_ms());

	t->fixed_deadlines = true;
	while (!l->obsolete) {
		struct message m = { 0 };
		enum err e = talk_recv(
			t, &m, MIN(timer.ping_ms, timer.dead_ms) - t->far_ms);
		int64_t now_ms = clock_ms();

		if (e == ERR_OK || e == ERR_UNKNOWN)
			tunnel_timer_note_frame(&timer, now_ms);
		else if (e != ERR_TIMEOUT || now_ms >= timer.dead_ms)
			return e;
		if (e == ERR_OK && m.type == MSG_RING) {
			queue_incoming_call(l, &m.relay);
			tunnel_timer_note_call(&timer);
		}
		if (e == ERR_OK && m.type == MSG_RELAY_REPLY && m.relay.has_lan)
			store_lan_members(l, &m.relay);
		if (now_ms >= timer.ping_ms)
			let_links_vouch(l->owner, &timer);
		if (m.type == MSG_LIVELINESS || now_ms >= timer.ping_ms) {
			talk_post(t, &ping);
			tunnel_timer_note_ping(&timer, now_ms);
		}
		message_clear(&m);
		follow_seed_address_change(l);
	}
	return ERR_STOPPED;
}

/* Logs the state of a tunnel, with one warning for a series of failures, and
 * wakes tunnels_await. `trouble` is the error text, or NULL if the tunnel is
 * open. */
static void report_tunnel_state(struct tunnel *l, const char *trouble)
{
	struct tunnels *r = l->owner;

	if (trouble == nullptr)
		log_event(r->me->log, LOG_INFO, KIND_PEER, WAY_NONE, "relay",
			  &l->address, "seed %s relays to this peer",
			  l->seed.name);
	else if (!l->warned)
		log_event(r->me->log, LOG_WARN, KIND_WARNING, WAY_NONE, "relay",
			  &l->address,
			  "seed %s does not relay to this peer: %s",
			  l->seed.name, trouble);
	l->warned = trouble != nullptr;
	mutex_lock(&r->mu);
	l->tried = true;
	cond_broadcast(&r->tried);
	mutex_unlock(&r->mu);
}

static enum err handle_relay_reply(struct tunnel *l, struct talk *t,
				   enum relay_verdict verdict,
				   const struct config_liveness *c)
{
	struct tunnels *r = l->owner;
	struct ev_line news = { l->self.addr, .taken = verdict == RELAY_TAKEN };
	enum err e;

	if (news.taken)
		report_tunnel_state(l, "another machine has the same name");
	if (news.taken || (verdict == RELAY_OK && (l->tried || r->restarted)))
		r->tell(r->me->hub, &news);
	if (verdict != RELAY_OK)
		return verdict == RELAY_FULL ? ERR_FULL : ERR_NETWORK;
	r->open++;
	report_tunnel_state(l, nullptr);
	e = serve_tunnel(l, t, c);
	if (l->former)
		r->formers--;
	else
		r->open--;
	return e;
}

/* Finds the address at which other machines of this LAN can dial the member. */
static bool find_lan_address(const struct tunnel *l, struct waker *w,
			     struct addr *out)
{
	struct addr v[SOCK_RESOLVE_MAX];
	size_t n;

	*out = l->owner->bound;
	if (addr_is_wildcard(out) && lookup(l->seed.host, l->seed.port, w,
					    LOOKUP_QUICK_MS, v, &n) == ERR_OK)
		for (size_t i = 0; i < n && addr_is_wildcard(out); i++)
			if (v[i].family == out->family ||
			    out->family == ADDR_V6)
				(void)!sock_local_toward(&v[i], out);
	out->port = l->self.addr.port;
	return !addr_is_wildcard(out) && !addr_is_loopback(out);
}

/* Opens the tunnel, and serves it until it ends. Returns how many milliseconds
 * it was open. */
static int64_t open_and_serve_tunnel(struct tunnel *l, struct waker *w)
{
	struct member *me = l->owner->me;
	struct config_liveness liveness = me->config->liveness;
	struct message reply, listen = { .type = MSG_LISTEN };
	struct talk t;
	struct asker as = { &me->to_seeds, &l->self.addr, .keep = &t };
	int64_t open_ms = 0;
	enum err e;

	listen.relay.id = l->self;
	listen.relay.has_local = find_lan_address(l, w, &listen.relay.local);
	listen.relay.timeout_ms = liveness.timeout_ms;
	listen.relay.rings = RINGS_MAX;
	memcpy(listen.relay.network, me->config->peer.network, NETWORK_MAX);
	e = seed_talk(&l->seed, &as, &listen, MSG_RELAY_REPLY, w,
		      me->config->overlay.seed_timeout_ms, &reply, &l->address);
	me->tunnels->note(me->seeds, &l->seed, e);
	if (e == ERR_OK) {
		open_ms = -clock_ms();
		store_lan_members(l, &reply.relay);
		e = handle_relay_reply(l, &t, reply.relay.verdict, &liveness);
		open_ms += clock_ms();
		store_lan_members(l, &(struct msg_relay){ 0 });
		message_clear(&reply);
		talk_close(&t);
		/* Do not warn if the tunnel ended because the seed has moved,
		 * or the network key was rotated. */
		if (l->former || e == ERR_KEY)
			return open_ms;
	}
	if (e != ERR_STOPPED && !l->obsolete)
		report_tunnel_state(l, e == ERR_FULL
					       ? "[seed] max_relayed is reached"
					       : err_text(e));
	return open_ms;
}

static void run_tunnel(struct job *job, struct waker *w, bool stopped)
{
	struct tunnel *l = (struct tunnel *)job;
	struct tunnels *r = l->owner;
	struct addr lan[LAN_MAX];
	struct ev_line down = { l->self.addr, .lan.v = lan };

	for (int64_t ms = PAUSE_MS; !stopped && !l->obsolete && !l->former;
	     ms = MIN(2 * ms, PAUSE_MAX_MS)) {
		if (open_and_serve_tunnel(l, w) > ms)
			ms = PAUSE_MS;
		down.lan.n = tunnels_get_lan_members(r, lan);
		if (tunnels_open_count(r) == 0 && down.lan.n > 0)
			r->tell(r->me->hub, &down);
		stopped = sleep_with_jitter(w, ms) == ERR_STOPPED;
	}
	mutex_lock(&r->mu);
	DL_DELETE(r->tunnels, l);
	cond_broadcast(&r->tried);
	mutex_unlock(&r->mu);
	free(l);
}

/* --- managing the set of tunnels --- */

static struct tunnel *find_tunnel_locked(struct tunnels *r,
					 const struct config_seed *seed)
	NEEDS(r->mu)
{
	struct tunnel *l = r->tunnels;

	while (l != nullptr &&
	       (l->obsolete || l->former || !config_seed_same(&l->seed, seed)))
		l = l->next;
	return l;
}

/* Starts a tunnel's thread. If that fails, the next tunnels_update tries
 * again. */
static void start_tunnel_locked(struct tunnels *r, struct tunnel model)
	NEEDS(r->mu)
{
	struct tunnel *l = malloc(sizeof *l);

	if (l == nullptr)
		return;
	*l = model;
	l->job.run = run_tunnel;
	l->owner = r;
	if (pool_submit(r->threads, &l->job) == ERR_OK)
		DL_APPEND(r->tunnels, l);
	else
		free(l);
}

void tunnels_update(struct tunnels *r, const struct identity *self)
{
	bool relayed = addr_is_relayed(&self->addr);
	const struct config *c;
	struct tunnel *l;

	if (r == nullptr)
		return;
	c = r->me->config;
	mutex_lock(&r->mu);
	DL_FOREACH (r->tunnels, l)
		if (!identity_equal(&l->self, self) ||
		    config_seed_place(c, &l->seed) >= c->seed_count)
			l->obsolete = true;
	for (size_t i = 0; i < c->seed_count && relayed && !r->stopped; i++)
		if (find_tunnel_locked(r, &c->seeds[i]) == nullptr)
			start_tunnel_locked(
				r, (struct tunnel){ .seed = c->seeds[i],
						    .self = *self });
	mutex_unlock(&r->mu);
}

void tunnels_restart(struct tunnels *r, const struct identity *self)
{
	if (!addr_is_relayed(&self->addr))
		return;
	mutex_lock(&r->mu);
	for (struct tunnel *l = r->tunnels; l != nullptr; l = l->next)
		l->obsolete = true;
	r->restarted = true;
	mutex_unlock(&r->mu);
	tunnels_update(r, self);
}

void tunnels_await(struct tunnels *r, const struct config_seed *seed)
{
	const struct tunnel *l;

	mutex_lock(&r->mu);
	while ((l = find_tunnel_locked(r, seed)) != nullptr && !l->tried)
		cond_wait(&r->tried, &r->mu);
	mutex_unlock(&r->mu);
}

size_t tunnels_get_lan_members(struct tunnels *r, struct addr out[LAN_MAX])
{
	struct lan_routes known = relays_lan(keys_relays(r->me->to_peers.keys));
	size_t n = 0;

	mutex_lock(&r->mu);
	if (r->tunnels != nullptr && tunnels_open_count(r) == 0)
		for (; n < MIN(known.n, LAN_MAX); n++)
			out[n] = known.v[n].member;
	for (const struct tunnel *l = r->tunnels; l != nullptr; l = l->next)
		if (l->lan_count > n) {
			n = l->lan_count;
			memcpy(out, l->lan, sizeof l->lan);
		}
	mutex_unlock(&r->mu);
	return n;
}

size_t tunnels_open_count(const struct tunnels *r)
{
	size_t open = r != nullptr ? r->open : 0;

	/* Tunnels to a seed's former address count only if no other tunnel
	 * works, so that no seed is counted twice. */
	return open == 0 && r != nullptr && r->formers > 0 ? 1 : open;
}

enum err tunnels_start(struct tunnels **out, struct member *me, on_tunnel *tell,
		       on_attempt *note, link_lister *list_links)
{
	struct tunnels *r = calloc(1, sizeof *r);
	enum err e;

	if (r == nullptr)
		return ERR_NOMEM;
	r->me = me;
	r->tell = tell;
	r->note = note;
	r->list_links = list_links;
	r->bound = me->bound;
	mutex_init(&r->mu);
	cond_init(&r->tried);
	*out = r;
	e = pool_start(&r->threads, "tunnel", SIZE_MAX, 0);
	if (e == ERR_OK)
		e = pool_start(&r->calls, "relay-call", CALLS_MAX, RINGS_MAX);
	return e;
}

void tunnels_stop(struct tunnels *r)
{
	if (r == nullptr || r->calls == nullptr)
		return;
	mutex_lock(&r->mu);
	r->stopped = true;
	mutex_unlock(&r->mu);
	pool_stop(r->threads);
	pool_stop(r->calls);
}

void tunnels_join(struct tunnels *r)
{
	if (r == nullptr)
		return;
	pool_join(r->threads);
	pool_join(r->calls);
}

void tunnels_free(struct tunnels *r)
{
	if (r == nullptr)
		return;
	cond_destroy(&r->tried);
	mutex_destroy(&r->mu);
	free(r);
}
