/* A batch has the same effect as its messages one by one. */
#include "node_fixture.h"

#include "base/rng.h"

#define LINKS 4
#define RUNS 6 /* the last one is the node's own */
#define SEQS 400
#define TOGETHER 20

/* A node, and what the last batch made it do, by message. */
struct side {
	struct fixture *f;
	uint64_t given[TOGETHER]; /* in this order */
	size_t given_n;
	link_set sent[TOGETHER];
	uint64_t found; /* the number of answers to EV_FIND, and their seqs */
};

struct pair {
	struct side whole, single;
	struct rng r;
	bool forged; /* there are impostors */
};

static void note_effects(struct side *s, uint64_t first)
{
	const struct effect *e;

	for (size_t i = 0; (e = effect_at(s->f, EF_DELIVER, i)) != NULL; i++)
		for (uint64_t q = e->deliver.first; q <= e->deliver.last; q++) {
			assert_compare(s->given_n, <, TOGETHER);
			s->given[s->given_n++] = q;
		}
	for (size_t i = 0; (e = effect_at(s->f, EF_SEND, i)) != NULL; i++)
		for (uint64_t q = e->send.v.first; q <= e->send.v.last; q++)
			s->sent[q - first] |= e->links;
	for (size_t i = 0; (e = effect_at(s->f, EF_FOUND, i)) != NULL; i++) {
		assert_int_equal(e->found.v.first, e->found.v.last);
		s->found += 1000 + e->found.v.first;
	}
}

static void hear_both(struct pair *p, struct batch *b, uint8_t link,
		      uint8_t flags)
{
	struct slice all = batch_all(b);

	p->whole.given_n = p->single.given_n = 0;
	memset(p->whole.sent, 0, sizeof p->whole.sent);
	memset(p->single.sent, 0, sizeof p->single.sent);
	/* One Have announces a whole batch, so that less is drawn. */
	p->single.f->node->n.rng = p->whole.f->node->n.rng;
	hear_slice(p->whole.f, link, all, flags, 3);
	note_effects(&p->whole, all.first);
	for (uint64_t seq = all.first; seq <= all.last; seq++) {
		hear_slice(p->single.f, link, (struct slice){ b, seq, seq },
			   flags, 3);
		note_effects(&p->single, all.first);
	}
}

static void check_same_stats(const struct pair *p)
{
	struct node_stats a = stats(p->whole.f), b = stats(p->single.f);

	assert_int_equal(a.delivered, b.delivered);
	assert_int_equal(a.duplicates, b.duplicates);
	assert_int_equal(a.conflicts, b.conflicts);
	assert_int_equal(a.impostors, b.impostors);
	assert_int_equal(a.forwarded, b.forwarded);
	assert_int_equal(a.recovered, b.recovered);
	assert_int_equal(a.lost, b.lost);
	assert_int_equal(a.starved, b.starved);
	assert_int_equal(a.prunes, b.prunes);
	assert_int_equal(a.grafts, b.grafts);
	for (unsigned i = 0; i < LINKS; i++)
		assert_int_equal(p->whole.f->node->g.links[i].thin.size,
				 p->single.f->node->g.links[i].thin.size);
}

static struct identity run_of(const struct pair *p, unsigned run)
{
	return run < RUNS - 1 ? other_run(run) : *node_self(p->whole.f->node);
}

/* Both hold the same messages, with the same text. */
static void check_same_store(const struct pair *p)
{
	for (unsigned i = 0; i < RUNS; i++) {
		struct identity id = run_of(p, i);
		struct origin *a =
			origins_find(&p->whole.f->node->g.origins, &id);
		struct origin *b =
			origins_find(&p->single.f->node->g.origins, &id);

		assert_int_equal(a != NULL, b != NULL);
		for (uint64_t seq = 1; a != NULL && seq <= SEQS; seq++) {
			const struct stored *x = store_find(a, seq);
			const struct stored *y = store_find(b, seq);

			assert_int_equal(x != NULL, y != NULL);
			assert_int_equal(ranges_has(&a->covered, seq),
					 ranges_has(&b->covered, seq));
			if (x != NULL)
				assert_memory_equal(
					batch_body(x->v.batch, seq),
					batch_body(y->v.batch, seq),
					batch_body_bytes(x->v.batch, seq));
		}
	}
}

/* Returns up to 20 messages of a random run. One may differ from an earlier
 * copy. With `signs`, run 0 is usually signed. */
static struct batch *any_batch(struct pair *p, bool signs)
{
	unsigned run = (unsigned)rng_below(&p->r, RUNS);
	struct identity id = run_of(p, run);
	uint64_t n = 1 + rng_below(&p->r, TOGETHER);
	uint64_t first = 1 + rng_below(&p->r, SEQS - n);
	struct batch *b = batch_of(&id, first, first + n - 1, "text");

	if (rng_below(&p->r, 4) == 0)
		b->bytes[b->items[rng_below(&p->r, n)].data_at] = 'T';
	if (signs && run == 0 && (!p->forged || rng_below(&p->r, 4) > 0))
		memset(b->key, 'k', SIGN_KEY_TEXT);
	return b;
}

/* A neighbor says what it has, or has not. */
static void announce_both(struct pair *p, uint8_t link)
{
	struct identity id = run_of(p, (unsigned)rng_below(&p->r, RUNS - 1));
	struct fixture *f[] = { p->whole.f, p->single.f };
	uint64_t first = 1 + rng_below(&p->r, SEQS - 50);
	uint64_t last = first + rng_below(&p->r, 50);
	uint64_t kind = rng_below(&p->r, 3);

	for (size_t i = 0; i < 2; i++)
		if (kind == 0)
			hear_all_range(f[i], link, &id, first, last);
		else
			hear_range(f[i], link,
				   kind == 1 ? MSG_HAVE : MSG_NOT_FOUND, &id,
				   first, last);
}

/* Lists the messages that the last step sent. */
static size_t list_sent(const struct fixture *f, uint64_t *list, size_t cap)
{
	const struct effect *e;
	size_t n = 0;

	for (size_t i = 0; (e = effect_at(f, EF_SEND, i)) != NULL; i++)
		for (uint64_t q = e->send.v.first; q <= e->send.v.last; q++) {
			assert_compare(n, <, cap);
			assert_int_equal(e->send.flags, FRAME_RECOVERY);
			list[n++] = q << 8 | e->send.hops;
		}
	return n;
}

/* A neighbor requests messages, or resumes reading the answers (R11). */
static void ask_both(struct pair *p, uint8_t link)
{
	struct identity id = run_of(p, (unsigned)rng_below(&p->r, RUNS));
	struct fixture *f[] = { p->whole.f, p->single.f };
	uint64_t first = 1 + rng_below(&p->r, SEQS);
	uint64_t last = first + rng_below(&p->r, SEQS), sent[2][SEQS];
	bool drained = rng_below(&p->r, 2) == 0;
	const struct effect *none[2];
	size_t n[2];

	for (size_t i = 0; i < 2; i++) {
		if (drained)
			link_event(f[i], link, EV_DRAINED);
		else
			hear_range(f[i], link, MSG_GET_DATA, &id, first, last);
		n[i] = list_sent(f[i], sent[i], SEQS);
		none[i] = said(f[i], MSG_NOT_FOUND);
	}
	assert_int_equal(n[0], n[1]);
	assert_memory_equal(sent[0], sent[1], n[0] * sizeof *sent[0]);
	assert_int_equal(none[0] != NULL, none[1] != NULL);
	if (none[0] != NULL)
		assert_int_equal(none[0]->say.not_found.ranges.n,
				 none[1]->say.not_found.ranges.n);
}

/* The user searches for one of these, which may be stored or arrive again. */
static void find_both(struct pair *p, const struct batch *b)
{
	struct event ev = { .kind = EV_FIND };

	ev.find = batch_id(b, b->first + rng_below(&p->r, b->n));
	step(p->whole.f, &ev);
	note_effects(&p->whole, b->first);
	step(p->single.f, &ev);
	note_effects(&p->single, b->first);
}

static void publish_both(struct pair *p)
{
	struct fixture *f[] = { p->whole.f, p->single.f };
	uint64_t first = node_next_seq(f[0]->node);
	uint64_t last = first + rng_below(&p->r, 5);
	struct batch *b = batch_of(node_self(f[0]->node), first, last, "text");

	publish_batch(f[0], b);
	for (uint64_t seq = first; seq <= last; seq++)
		step(f[1], &(struct event){ .kind = EV_PUBLISH,
					    .publish = { b, seq, seq } });
	batch_release(b);
}

/* Time passes in small steps, and the neighbors stay alive. */
static void wait_both(struct pair *p)
{
	p->whole.f->now += (int64_t)rng_below(&p->r, 200);
	p->single.f->now = p->whole.f->now;
	hear_all_links(p->whole.f);
	hear_all_links(p->single.f);
	p->single.f->node->n.rng = p->whole.f->node->n.rng;
	step_kind(p->whole.f, EV_TICK);
	step_kind(p->single.f, EV_TICK);
}

static void play_step(struct pair *p, bool signs)
{
	struct batch *b = any_batch(p, signs);
	uint8_t link = (uint8_t)rng_below(&p->r, LINKS);

	hear_both(p, b, link, rng_below(&p->r, 3) == 0 ? FRAME_RECOVERY : 0);
	assert_int_equal(p->whole.given_n, p->single.given_n);
	assert_memory_equal(p->whole.given, p->single.given,
			    sizeof *p->whole.given * p->whole.given_n);
	if (rng_below(&p->r, 20) == 0 && !p->forged)
		find_both(p, b);
	assert_int_equal(p->whole.found, p->single.found);
	batch_release(b);
	if (rng_below(&p->r, 4) == 0)
		announce_both(p, link);
	if (rng_below(&p->r, 10) == 0 && !p->forged)
		ask_both(p, link);
	if (rng_below(&p->r, 40) == 0)
		publish_both(p);
	if (rng_below(&p->r, 10) == 0)
		wait_both(p);
}

/* Compares everything that the two nodes do and hold; with forged messages only
 * what they deliver: the true ones of a batch are then asked from one neighbor,
 * those of single messages from several. */
static void play_pair(const struct config_gossip *c, bool forged)
{
	for (uint64_t seed = 1; seed <= SAMPLE(10); seed++) {
		struct pair p = { .whole.f = fixture_new(1),
				  .single.f = fixture_new(1),
				  .forged = forged };

		rng_init(&p.r, seed);
		p.whole.f->config.gossip = p.single.f->config.gossip = *c;
		fixture_relink(p.whole.f, LINKS);
		fixture_relink(p.single.f, LINKS);
		for (unsigned i = 0; i < 1500; i++) {
			play_step(&p, i > 1000);
			if (forged)
				continue;
			assert_memory_equal(p.whole.sent, p.single.sent,
					    sizeof p.whole.sent);
			check_same_stats(&p);
			if (i % 50 == 0)
				check_same_store(&p);
		}
		fixture_free(p.whole.f);
		fixture_free(p.single.f);
	}
}

static struct config_gossip defaults(void)
{
	struct config c;

	config_init(&c);
	return c.gossip;
}

TEST(a_batch_is_taken_like_its_messages_one_by_one)
{
	struct config_gossip c = defaults();

	play_pair(&c, false);
}

TEST(so_it_is_when_old_runs_are_forgotten)
{
	struct config_gossip c = defaults();

	c.runs_max = 3;
	play_pair(&c, false);
}

TEST(so_it_is_when_only_news_is_wanted)
{
	struct config_gossip c = defaults();

	c.catch_up = false;
	play_pair(&c, false);
}

TEST(so_it_is_when_the_store_is_small)
{
	struct config_gossip c = defaults();

	c.store_messages = 60;
	play_pair(&c, false);
}

TEST(among_forged_messages_the_same_is_delivered)
{
	struct config_gossip c = defaults();

	play_pair(&c, true);
}
