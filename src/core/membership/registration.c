#include "core/membership/membership.h"

#include <stdlib.h>
#include <string.h>

#define BUSY_MS 1000 /* R14: a busy seed is asked again after this */
#define PERIOD_MIN_MS 10
#define PERIOD_MAX_MS (24 * 3600 * INT64_C(1000))
#define RENEW_JITTER 10 /* percent; keeps a thousand peers out of step */
#define EAGER_ROUNDS 150 /* five minutes by default */
#define EAGER_DOUBLINGS 2

static unsigned seed_count(const struct neighbors *n)
{
	return (unsigned)n->config->seed_count;
}

static unsigned majority(const struct neighbors *n)
{
	return seed_count(n) / 2 + 1;
}

static uint64_t seed_bit(unsigned seed)
{
	return UINT64_C(1) << seed;
}

static unsigned count_bits(uint64_t set)
{
	return (unsigned)__builtin_popcountll(set);
}

/* A random seed that this round has not asked yet, of those that were silent in
 * the last one only if there is no other; false if none is left. */
static bool draw_seed(struct step *s, unsigned *seed)
{
	const struct round *r = &s->m->registration.round;
	uint64_t out = r->asked | r->silent;
	unsigned skip;

	if (count_bits(out) == seed_count(s->n))
		out = r->asked;
	if (count_bits(out) == seed_count(s->n))
		return false;
	skip = (unsigned)rng_below(&s->n->rng,
				   seed_count(s->n) - count_bits(out));
	for (*seed = 0; *seed < seed_count(s->n); ++*seed)
		if ((out & seed_bit(*seed)) == 0 && skip-- == 0)
			return true;
	return false;
}

static void ask(struct step *s, unsigned seed, enum seed_question question)
{
	struct neighbors *n = s->n;
	struct round *r = &s->m->registration.round;
	struct effect *e = effects_add(s->out, EF_SEED);

	r->asked |= seed_bit(seed);
	r->pending |= seed_bit(seed);
	s->m->registration.outdated &= ~seed_bit(seed);
	e->seed.seed = seed;
	e->seed.self = n->self;
	e->seed.want = (uint32_t)n->config->overlay.sample;
	e->seed.question = question;
}

/* A repair only wants addresses, but heals a lost registration (R5). A wildcard
 * listener may have lost links because it has another address now: the answer
 * to a Register tells. */
static void ask_seed(struct step *s, unsigned seed)
{
	const struct neighbors *n = s->n;
	uint64_t registered = s->m->registration.registered;
	bool listed = (registered & seed_bit(seed)) != 0 ||
		      count_bits(registered) >= majority(n);

	if (s->m->registration.round.kind == ROUND_REPAIR && listed &&
	    !n->learn_address && !addr_is_relayed(&n->self.addr))
		ask(s, seed, ASK_LIST);
	else
		ask(s, seed, ASK_REGISTER);
}

int64_t registration_back_off(const struct step *s, unsigned failures)
{
	const struct config_overlay *c = &s->n->config->overlay;
	int64_t ms = c->repair_ms;

	/* No seed has answered yet: they may be booting, too. */
	if (s->m->registration.period_ms == 0 && failures > EAGER_DOUBLINGS &&
	    failures < EAGER_ROUNDS)
		failures = EAGER_DOUBLINGS;
	for (; failures > 0 && ms < c->repair_max_ms; failures--)
		ms *= 2;
	return ms < c->repair_max_ms ? ms : c->repair_max_ms;
}

/* Fewer than a majority list me: silent seeds, or they could not reach me. Do
 * not wait for the next renewal, but for longer each time. */
void registration_plan_retry(struct step *s)
{
	struct registration *g = &s->m->registration;
	const struct config_overlay *c = &s->n->config->overlay;
	int64_t wait = registration_back_off(s, g->failures);

	if (count_bits(g->registered) >= majority(s->n)) {
		g->failures = 0;
		return;
	}
	/* A repair that is planned registers too, and has its own back-off. */
	if (s->m->overlay.repair_ms != NEVER_MS) {
		if (g->renew_ms == NEVER_MS)
			g->renew_ms = s->now + c->repair_max_ms;
		return;
	}
	g->failures++;
	wait = rng_jitter(&s->n->rng, wait, RENEW_JITTER);
	if (g->renew_ms <= s->now || s->now + wait < g->renew_ms)
		g->renew_ms = s->now + wait;
}

static void end_round(struct step *s)
{
	struct round *r = &s->m->registration.round;

	r->active = false;
	r->silent = r->pending;
}

/* Asks until enough answers are here or on their way (R1). True: the round is
 * over. */
static bool drive_round(struct step *s)
{
	struct round *r = &s->m->registration.round;
	unsigned seed;

	while (r->answered + count_bits(r->pending) < r->target &&
	       draw_seed(s, &seed))
		ask_seed(s, seed);
	if (r->pending == 0)
		end_round(s);
	return !r->active;
}

bool registration_begin(struct step *s, enum round_kind kind)
{
	struct round *r = &s->m->registration.round;

	if (r->active)
		return false;
	*r = (struct round){
		.active = true,
		.kind = kind,
		.silent = r->silent,
		.target = majority(s->n),
		.deadline_ms = s->now + s->n->config->overlay.seed_timeout_ms
	};
	if (kind == ROUND_RENEW) {
		s->m->registration.rotate_drawn = 0;
		memset(&s->m->registration.rotate, 0, sizeof(struct addr));
	}
	return drive_round(s);
}

static void plan_renewal(struct step *s, int64_t period_ms)
{
	struct registration *g = &s->m->registration;
	int64_t due;

	/* A seed may be wrong, but not make us spin or vanish. */
	if (period_ms < PERIOD_MIN_MS)
		period_ms = PERIOD_MIN_MS;
	if (period_ms > PERIOD_MAX_MS)
		period_ms = PERIOD_MAX_MS;
	g->period_ms = period_ms;
	due = s->now + rng_jitter(&s->n->rng, period_ms, RENEW_JITTER);
	if (g->renew_ms <= s->now || due < g->renew_ms)
		g->renew_ms = due;
}

/* Reservoir of one: a uniform draw among all addresses of all answers. */
static void draw_rotation(struct step *s, const struct addr *a)
{
	struct registration *g = &s->m->registration;

	if (!overlay_is_new(s, a) || !backbone_may_dial(s, a))
		return;
	g->rotate_drawn++;
	if (rng_below(&s->n->rng, g->rotate_drawn) == 0)
		g->rotate = *a;
}

static void take_list(struct step *s, const struct msg_peer_list *list)
{
	struct round *r = &s->m->registration.round;

	for (size_t i = 0; i < list->peers.n; i++) {
		backbone_note_listed(s->n, &list->peers.v[i]);
		if (r->active && r->kind == ROUND_RENEW)
			draw_rotation(s, &list->peers.v[i]);
		else
			overlay_candidate(s, &list->peers.v[i], NULL);
	}
}

/* The wildcard listener that no seed lists learns its address from one that
 * sees it under another, once in a round: the network may have given it a new
 * one. Not from one of the other family, where it does not listen, nor that of
 * loopback, where nobody else finds it. */
static bool learn_address(struct step *s, const struct ev_seed *ev)
{
	const struct addr *you = &ev->list->you;
	struct neighbors *n = s->n;
	struct registration *g = &s->m->registration;
	uint16_t port = n->self.addr.port;
	/* A local seed that lists a loopback address is no reason to keep it. */
	bool listed = (g->registered & ~seed_bit(ev->seed)) != 0 &&
		      !addr_is_loopback(&n->self.addr);

	if (!n->learn_address || ev->list->reachable || g->round.learned ||
	    listed || you->family != n->self.addr.family ||
	    addr_same_host(you, &n->self.addr) || addr_is_loopback(you))
		return false;
	if (addr_is_loopback(&n->self.addr) && g->registered != 0)
		registration_report(s, &n->self, DEATH_LEFT);
	g->round.learned = g->learned = true;
	g->reached = false;
	if (ev->list->relays) /* for the dial-back that decides on relaying */
		g->round.deadline_ms =
			s->now + n->config->overlay.seed_timeout_ms;
	g->registered = 0;
	g->outdated = g->round.pending;
	n->self.addr = *you;
	n->self.addr.port = port;
	effects_add(s->out, EF_ADDRESS);
	return true;
}

/* Tells whether the seed sees this peer under an address that it does not
 * listen on. A wildcard listener first tries that address, whose port may be
 * forwarded. */
static bool is_translated(const struct step *s, const struct addr *seen)
{
	const struct addr *own = &s->n->self.addr;

	if (s->n->learn_address)
		return s->m->registration.learned;
	return !addr_is_relayed(own) && !addr_is_loopback(own) &&
	       !addr_is_loopback(seen) && !addr_same_host(seen, own);
}

/* Counts the seeds that offer to relay and cannot reach a translated address.
 * Returns true for a majority. If the other seeds are silent, repeated refusals
 * suffice. */
static bool needs_relay(struct step *s, const struct ev_seed *ev)
{
	struct registration *g = &s->m->registration;
	uint64_t bit = seed_bit(ev->seed);

	if (!ev->answered || ev->question != ASK_REGISTER ||
	    (g->outdated & bit) != 0)
		return false;
	g->no_relay = ev->list->relays ? g->no_relay & ~bit : g->no_relay | bit;
	g->reached |= ev->list->reachable;
	if (g->reached)
		g->refused_by = g->refusals = 0;
	if (g->reached || addr_is_none(&g->relayed) || !ev->list->relays ||
	    !is_translated(s, &ev->list->you))
		return false;
	g->refused_by |= bit;
	return count_bits(g->refused_by) >= majority(s->n) ||
	       (++g->refusals > majority(s->n) && g->no_relay == 0);
}

/* An answer to a question that named an address which is not mine: it did not
 * list me, so ask again. */
static bool is_outdated(struct step *s, const struct ev_seed *ev)
{
	if (!ev->answered || ev->question != ASK_REGISTER)
		return false;
	if (learn_address(s, ev))
		return true;
	return (s->m->registration.outdated & seed_bit(ev->seed)) != 0;
}

/* False: the seed refused, and named nobody. It names them to anybody who does
 * not want to be listed. */
static bool on_register_answer(struct step *s, const struct ev_seed *ev)
{
	struct registration *g = &s->m->registration;
	uint64_t bit = seed_bit(ev->seed);

	if (ev->list->reachable)
		g->registered |= bit;
	else
		g->registered &= ~bit;
	if (g->period_ms == 0) /* the first answer restarts the back-off */
		g->failures = s->m->overlay.attempt = 0;
	plan_renewal(s, (int64_t)ev->list->period_ms);
	return ev->list->reachable || ev->list->peers.n > 0 ||
	       ev->list->count == 0;
}

/* Notes a report to be sent; dropped when too many wait, or for want of
 * memory: others report him as well, and at last his lease runs out. */
static void add_death(struct registration *g, const struct pending_death *d)
{
	if (g->death_count == DEATHS_CAP)
		return;
	if (g->death_count == g->death_cap) {
		unsigned cap = g->death_cap ? g->death_cap * 2 : 4;
		struct pending_death *v = realloc(g->deaths, cap * sizeof *v);

		if (v == NULL)
			return;
		g->deaths = v;
		g->death_cap = cap;
	}
	g->deaths[g->death_count++] = *d;
}

void registration_free(struct step *s)
{
	free(s->m->registration.deaths);
}

static void on_death_answer(struct step *s, const struct ev_seed *ev)
{
	struct registration *g = &s->m->registration;

	if (!ev->answered || ev->verdict != VERDICT_BUSY)
		return;
	for (unsigned i = 0; i < g->death_count; i++) {
		struct pending_death *d = &g->deaths[i];

		if (identity_equal(&d->death.id, &ev->death.id)) {
			d->seeds |= seed_bit(ev->seed);
			return;
		}
	}
	add_death(g, &(struct pending_death){ .death = ev->death,
					      .seeds = seed_bit(ev->seed),
					      .due_ms = s->now + BUSY_MS });
}

enum seed_news registration_on_seed(struct step *s, const struct ev_seed *ev)
{
	struct registration *g = &s->m->registration;
	struct round *r = &g->round;
	uint64_t bit = seed_bit(ev->seed);
	bool counts = r->active && (r->pending & bit) != 0;

	/* R15: a Register now would undo the Death that was just sent. */
	if (s->n->stopped)
		return SEED_NO_NEWS;
	if (ev->question == ASK_DEATH) {
		on_death_answer(s, ev);
		return SEED_NO_NEWS;
	}
	r->pending &= ~bit;
	if (needs_relay(s, ev))
		return SEED_NAT;
	if (is_outdated(s, ev)) {
		ask_seed(s, ev->seed);
		return SEED_NO_NEWS;
	}
	if (!ev->answered) {
		g->registered &= ~bit;
	} else if (ev->question == ASK_REGISTER && !on_register_answer(s, ev)) {
		ask(s, ev->seed, ASK_LIST);
		return SEED_NO_NEWS;
	} else {
		r->answered += counts;
		take_list(s, ev->list);
	}
	if (!counts)
		return SEED_LATE;
	return drive_round(s) ? SEED_LAST : SEED_NO_NEWS;
}

void registration_report(struct step *s, const struct identity *id,
			 enum death_reason reason)
{
	struct neighbors *n = s->n;
	struct registration *g = &s->m->registration;
	int64_t delay = n->config->overlay.report_delay_ms;
	unsigned seeds = seed_count(n);
	struct pending_death d = {
		.death = { .id = *id,
			   .reporter = n->self.addr,
			   .reason = reason },
		.seeds = seeds >= 64 ? UINT64_MAX : seed_bit(seeds) - 1,
	};

	for (unsigned i = 0; i < g->death_count; i++)
		if (addr_equal(&g->deaths[i].death.id.addr, &id->addr))
			return;
	if (seeds == 0)
		return;
	d.due_ms = s->now + (int64_t)rng_below(&n->rng, (uint64_t)delay + 1);
	add_death(g, &d);
}

void registration_send_deaths(struct step *s)
{
	struct registration *g = &s->m->registration;

	for (unsigned i = 0; i < g->death_count;) {
		struct pending_death *d = &g->deaths[i];
		struct effect *e;

		if (d->due_ms > s->now) {
			i++;
			continue;
		}
		e = effects_add(s->out, EF_DEATH);
		e->death.death = d->death;
		e->death.seeds = d->seeds;
		s->n->stats.deaths_reported++;
		*d = g->deaths[--g->death_count];
	}
}

/* Each bit to where its seed stands now; who is gone loses it. */
static uint64_t moved(const struct neighbors *n, const struct config *old,
		      uint64_t set)
{
	uint64_t out = 0;

	for (unsigned i = 0; i < old->seed_count; i++) {
		size_t at = config_seed_place(n->config, &old->seeds[i]);

		if ((set & seed_bit(i)) != 0 && at < seed_count(n))
			out |= seed_bit((unsigned)at);
	}
	return out;
}

void registration_configured(struct step *s, const struct config *old)
{
	struct registration *g = &s->m->registration;

	g->registered = moved(s->n, old, g->registered);
	g->outdated = moved(s->n, old, g->outdated);
	g->refused_by = moved(s->n, old, g->refused_by);
	g->no_relay = moved(s->n, old, g->no_relay);
	g->round.asked = moved(s->n, old, g->round.asked);
	g->round.pending = moved(s->n, old, g->round.pending);
	g->round.silent = moved(s->n, old, g->round.silent);
	for (unsigned i = 0; i < g->death_count; i++)
		g->deaths[i].seeds = moved(s->n, old, g->deaths[i].seeds);
}

bool registration_go_on(struct step *s)
{
	s->m->registration.round.target = majority(s->n);
	return drive_round(s);
}

void registration_renew_if_few(struct step *s)
{
	struct registration *g = &s->m->registration;

	if (count_bits(g->registered) < majority(s->n))
		g->renew_ms = s->now;
}

void registration_renew_now(struct step *s)
{
	if (s->m->registration.period_ms > 0)
		s->m->registration.renew_ms = s->now;
}

/* What came is enough to go on with; silent seeds may still answer later. */
bool registration_is_over(struct step *s)
{
	const struct round *r = &s->m->registration.round;

	if (!r->active || s->now < r->deadline_ms)
		return false;
	end_round(s);
	return true;
}

bool registration_is_due(struct step *s)
{
	struct registration *g = &s->m->registration;

	if (g->round.active || s->now < g->renew_ms)
		return false;
	/* Until an answer says otherwise, it is tried again in a period. */
	g->renew_ms = s->now + (g->period_ms > 0
					? g->period_ms
					: s->n->config->overlay.repair_max_ms);
	return true;
}

int64_t registration_deadline(const struct step *s)
{
	const struct registration *g = &s->m->registration;
	int64_t due = g->round.active ? g->round.deadline_ms : g->renew_ms;

	for (unsigned i = 0; i < g->death_count; i++)
		if (g->deaths[i].due_ms < due)
			due = g->deaths[i].due_ms;
	return due;
}
