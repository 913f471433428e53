#include "scarce.h"
#include "test.h"

#include "base/rng.h"
#include "core/gossip/store/wants.h"

#include <limits.h>
#include <utlist.h>

#define PLENTY 100000
#define A 0 /* links */
#define B 1

static struct identity run_id(unsigned n)
{
	return (struct identity){ .incarnation = 7000 + n };
}

static struct want *find_in(const struct wants *w, const struct identity *run,
			    uint64_t seq)
{
	return wants_overlapping(w, run, seq, seq);
}

/* Of run 0; nothing of it is here. False if a part was refused. */
static bool announce_as(struct wants *w, const struct announcement *a,
			uint64_t first, uint64_t last)
{
	struct span s = { first, last };
	struct identity run = run_id(0);
	unsigned looks = UINT_MAX;

	return wants_announce(w, &run, NULL, &s, a, &looks);
}

static bool announce(struct wants *w, uint8_t link, uint64_t first,
		     uint64_t last)
{
	struct announcement a = { .link = link, .due_ms = 100 };

	return announce_as(w, &a, first, last);
}

static struct want *find(const struct wants *w, uint64_t seq)
{
	struct identity run = run_id(0);

	return find_in(w, &run, seq);
}

/* --- what must always hold ----------------------------------------------- */

static void check_run(const struct wanted_run *r)
{
	const struct want *before = NULL;
	unsigned count = 0;

	for (const struct want *t = r->first; t != NULL; t = t->next) {
		assert_ptr_equal(t->run, r);
		assert_true(before == NULL || t->prev == before);
		assert_true(t->first <= t->last);
		assert_true(before == NULL || before->last < t->first);
		before = t;
		count++;
	}
	assert_true(count > 0); /* an empty run does not stay */
	assert_ptr_equal(r->first->prev, before);
	assert_int_equal(r->count, count);
}

/* Of two that are due at the same time the older one is first. */
static void check_heap(const struct wants *w)
{
	uint32_t made[LINK_SLOTS] = { 0 };

	for (uint32_t i = 0; i < w->n; i++) {
		const struct want *t = w->heap[i];
		const struct want *above = w->heap[i > 0 ? (i - 1) / 2 : 0];

		assert_int_equal(t->heap_pos, i);
		assert_true(above->due_ms < t->due_ms ||
			    (above->due_ms == t->due_ms &&
			     above->number <= t->number));
		if (t->maker != LINK_NONE)
			made[t->maker]++;
	}
	assert_memory_equal(made, w->made, sizeof made);
}

static void check_all(const struct wants *w)
{
	unsigned waiting = 0, counted = 0;
	struct wanted_run *r, *next;
	const struct want *t;
	uint32_t sum = 0;

	HASH_ITER (hh, w->runs, r, next) {
		check_run(r);
		sum += r->count;
	}
	assert_int_equal(w->n, sum);
	check_heap(w);
	for (uint32_t i = 0; i < w->n; i++)
		waiting += w->heap[i]->in_line;
	DL_FOREACH2(w->line, t, line_next)
	counted += t->in_line;
	assert_int_equal(counted, waiting);
}

/* --- against a table of all messages ------------------------------------- */

#define RUNS 2
#define SEQS 120 /* fewer than WANTS_CROWD: each keeps its own time */
#define LINKS 4

struct cell {
	bool wanted;
	link_set announced, guessed, denied, tried;
	uint8_t asked;
	int64_t due_ms;
};

struct model {
	struct wants w;
	struct rng r;
	struct cell v[RUNS][SEQS + 1];
};

/* What one step is about. */
struct topic {
	struct identity run;
	struct cell *v; /* of that run */
	uint64_t first, last;
	uint8_t link;
	int64_t ms;
};

static unsigned draw(struct model *m, unsigned below)
{
	return (unsigned)rng_below(&m->r, below);
}

static void set(link_set *links, uint8_t link, bool on)
{
	*links = (link_set)(on ? *links | 1u << link : *links & ~(1u << link));
}

/* What is refused, for a limit, changes nothing. */
static void model_announce(struct model *m, const struct topic *t)
{
	struct announcement a = { .link = t->link,
				  .guess = draw(m, 3) == 0,
				  .due_ms = t->ms };
	struct span left = { t->first, t->last };
	unsigned looks = UINT_MAX;
	bool whole = wants_announce(&m->w, &t->run, NULL, &left, &a, &looks);

	assert_int_equal(whole, left.first > t->last);
	assert_true(whole || m->w.max != PLENTY);
	for (uint64_t i = t->first; i < left.first; i++) {
		struct cell *c = &t->v[i];

		if (!c->wanted)
			*c = (struct cell){ .wanted = true,
					    .asked = LINK_NONE,
					    .due_ms = t->ms };
		set(a.guess ? &c->guessed : &c->announced, t->link, true);
		set(&c->denied, t->link, false);
		/* Whoever is being asked has his time to answer. */
		if (c->asked == LINK_NONE && t->ms < c->due_ms)
			c->due_ms = t->ms;
	}
}

/* Messages came, or are lost: the first want of those that have any of them. */
static void model_end(struct model *m, const struct topic *t)
{
	struct want *got = wants_overlapping(&m->w, &t->run, t->first, t->last);
	uint64_t i = t->first, end;

	while (i <= t->last && !t->v[i].wanted)
		i++;
	assert_int_equal(got != NULL, i <= t->last);
	if (got == NULL)
		return;
	assert_true(got->first <= i && i <= got->last);
	end = got->last < t->last ? got->last : t->last;
	if (draw(m, 2) == 0)
		assert_int_equal(wants_take(&m->w, got, i, end), end - i + 1);
	else if (t->first <= got->first && got->last <= t->last)
		wants_drop(&m->w, got);
	else
		assert_int_equal(wants_take(&m->w, got, t->first, t->last),
				 end - i + 1);
	for (; i <= end; i++)
		t->v[i].wanted = false;
}

static void model_deny(struct model *m, const struct topic *t)
{
	wants_deny(&m->w, &t->run, t->first, t->last, t->link, t->ms);
	for (uint64_t i = t->first; i <= t->last; i++) {
		struct cell *c = &t->v[i];

		if (((c->announced | c->guessed) & ~c->denied &
		     1u << t->link) == 0)
			continue;
		set(&c->denied, t->link, true);
		if (c->asked == t->link || c->asked == LINK_NONE)
			c->due_ms = t->ms;
	}
}

/* A link goes, or everything is to be looked at. */
static void model_all(struct model *m, const struct topic *t, bool hurry)
{
	if (hurry)
		wants_hurry(&m->w, t->ms);
	else
		wants_forget_link(&m->w, t->link, t->ms);
	for (unsigned i = 0; i < RUNS * (SEQS + 1); i++) {
		struct cell *c = &m->v[i / (SEQS + 1)][i % (SEQS + 1)];

		if (!hurry) {
			set(&c->announced, t->link, false);
			set(&c->guessed, t->link, false);
			set(&c->denied, t->link, false);
			set(&c->tried, t->link, false);
		}
		if (hurry || c->asked == t->link ||
		    (c->announced | c->guessed) == 0)
			c->due_ms = t->ms;
		if (!hurry && c->asked == t->link)
			c->asked = LINK_NONE;
	}
}

/* What pull.c does with one want: it asks for it, or for its first part, lets
 * it wait in line, or looks at it later. */
static void model_decide(struct model *m, const struct topic *t)
{
	struct want *got = find_in(&m->w, &t->run, t->first);
	unsigned what = draw(m, 4);

	if (got == NULL)
		return;
	if (what == 0 && want_size(got) > 1) {
		assert_non_null(wants_split(
			&m->w, got, 1 + draw(m, (unsigned)want_size(got) - 1)));
		return;
	}
	if (what == 1) {
		wants_line_up(&m->w, got);
		return;
	}
	wants_leave_line(&m->w, got);
	wants_set_due(&m->w, got, t->ms);
	if (what == 2) {
		got->asked = t->link;
		set(&got->tried, t->link, true);
	}
	for (uint64_t i = got->first; i <= got->last; i++) {
		t->v[i].asked = got->asked;
		t->v[i].tried = got->tried;
		t->v[i].due_ms = t->ms;
	}
}

static void check_gap(const struct model *m, const struct topic *t)
{
	uint64_t from = t->first, to;
	struct span gap;

	while (from <= t->last && t->v[from].wanted)
		from++;
	for (to = from; to < t->last && !t->v[to + 1].wanted;)
		to++;
	assert_int_equal(wants_gap(&m->w, &t->run, t->first, t->last, &gap),
			 from <= t->last);
	if (from > t->last)
		return;
	assert_int_equal(gap.first, from);
	assert_int_equal(gap.last, to);
}

static void model_check(const struct model *m)
{
	check_all(&m->w);
	for (unsigned run = 0; run < RUNS; run++) {
		struct identity id = run_id(run);

		for (uint64_t i = 1; i <= SEQS; i++) {
			const struct want *t = find_in(&m->w, &id, i);
			const struct cell *c = &m->v[run][i];

			assert_int_equal(t != NULL, c->wanted);
			if (t == NULL)
				continue;
			assert_int_equal(t->announced, c->announced);
			assert_int_equal(t->guessed, c->guessed);
			assert_int_equal(t->denied, c->denied);
			assert_int_equal(t->tried, c->tried);
			assert_int_equal(t->asked, c->asked);
			assert_int_equal(t->due_ms, c->due_ms);
		}
	}
}

static void model_step(struct model *m, unsigned widest)
{
	unsigned run = draw(m, RUNS), what = draw(m, 100);
	struct topic t = { .run = run_id(run),
			   .v = m->v[run],
			   .first = 1 + draw(m, SEQS),
			   .link = (uint8_t)draw(m, LINKS),
			   .ms = draw(m, 1000) };

	t.last = t.first + (what < 60 ? 0 : draw(m, widest));
	t.last = t.last < SEQS ? t.last : SEQS;
	if (what < 45)
		model_end(m, &t);
	else if (what < 60)
		model_decide(m, &t);
	else if (what < 85)
		model_announce(m, &t);
	else if (what < 95)
		model_deny(m, &t);
	else if (what < 98)
		model_end(m, &t);
	else
		model_all(m, &t, what == 98);
	check_gap(m, &t);
}

static void model_run(uint64_t seed, uint32_t max, unsigned widest)
{
	struct model *m = calloc(1, sizeof *m);

	assert_non_null(m);
	wants_init(&m->w, max, 42);
	rng_init(&m->r, seed);
	for (unsigned i = 0; i < 10000; i++) {
		model_step(m, widest);
		model_check(m);
	}
	wants_free(&m->w);
	free(m);
}

TEST(random_wants_are_what_a_plain_table_says)
{
	model_run(1, PLENTY, 20);
	model_run(2, PLENTY, SEQS);
	model_run(3, 15, 40); /* each link may want so much */
}

/* --- limits -------------------------------------------------------------- */

TEST(each_link_has_a_limit_of_its_own)
{
	struct identity other = run_id(1);
	struct span s = { 1, 5 };
	struct wants w;
	unsigned looks = 1;

	wants_init(&w, 3, 42);
	for (uint64_t i = 1; i <= 5; i++)
		assert_int_equal(announce(&w, A, 10 * i, 10 * i + 1), i <= 3);
	assert_true(announce(&w, B, 40, 41));  /* not at the others' cost */
	assert_true(announce(&w, A, 40, 41));  /* one more source costs none */
	assert_false(announce(&w, A, 30, 50)); /* the known part counts */
	assert_false(wants_announce(&w, &other, NULL, &s,
				    &(struct announcement){ .link = A },
				    &looks));
	assert_int_equal(w.n, 4);
	assert_int_equal(HASH_COUNT(w.runs), 1);
	wants_drop(&w, find(&w, 10));
	assert_true(announce(&w, A, 12, 12));
	wants_free(&w);
}

/* Run 0 with as many pieces as may be announced: 10-14, 20-24 ... */
static void fill_run(struct wants *w)
{
	wants_init(w, PLENTY, 42);
	for (uint64_t i = 1; i <= WANTS_PER_RUN; i++)
		assert_true(
			announce(w, (uint8_t)(4 + i % 4), 10 * i, 10 * i + 4));
}

TEST(a_run_with_too_many_pieces_is_cut_no_more)
{
	struct wants w;
	struct want *t;

	fill_run(&w);
	for (uint8_t link = A; link < LINK_SLOTS; link++)
		assert_false(announce(&w, link, 7, 7));
	/* Who has a part may have the whole; who has not, has nothing. */
	assert_true(announce(&w, B, 12, 12));
	t = find(&w, 10);
	assert_ptr_equal(find(&w, 14), t);
	assert_int_equal(t->announced, 1u << 5);
	assert_int_equal(t->guessed, 1u << B);
	wants_deny(&w, &t->run->id, 13, 13, B, 50);
	assert_int_equal(t->denied, 1u << B);
	assert_int_equal(w.n, WANTS_PER_RUN);
	check_all(&w);
	wants_free(&w);
}

TEST(a_guess_is_noted_in_a_run_full_of_announcements)
{
	struct announcement a = { .link = A, .guess = true };
	struct wants w;

	fill_run(&w);
	for (uint64_t i = 1; i <= WANTS_PER_RUN; i++)
		assert_true(announce_as(&w, &a, 10 * i + 5, 10 * i + 6));
	assert_int_equal(w.n, 2 * WANTS_PER_RUN);
	check_all(&w);
	wants_free(&w);
}

TEST(the_widest_range_over_many_pieces_fills_the_gaps)
{
	uint64_t last = (UINT64_C(1) << 53) - 1;
	struct wants w;

	wants_init(&w, PLENTY, 42);
	for (uint64_t i = 1; i <= WANTS_PER_LINK; i++)
		assert_true(announce(&w, A, 10 * i, 10 * i));
	/* There is no room for the last of them. */
	assert_false(announce(&w, B, 1, last));
	assert_int_equal(w.n, 2 * WANTS_PER_LINK);
	assert_int_equal(find(&w, 10 * WANTS_PER_LINK)->announced,
			 1u << A | 1u << B);
	check_all(&w);
	wants_free(&w);
}

/* One message after the other, announced before any came. */
TEST(in_a_crowd_what_is_alike_becomes_one)
{
	struct wants w;

	wants_init(&w, PLENTY, 42);
	for (uint64_t i = 1; i <= 3000; i++)
		assert_true(announce(&w, A, i, i));
	assert_int_equal(w.n, WANTS_CROWD);
	assert_int_equal(find(&w, 3000)->first, WANTS_CROWD);
	assert_true(announce(&w, B, 3001, 3001)); /* another source */
	assert_int_equal(w.n, WANTS_CROWD + 1);
	check_all(&w);
	wants_free(&w);
}

TEST(who_waits_longer_stands_further_to_the_front)
{
	struct wants w;

	wants_init(&w, PLENTY, 42);
	for (uint64_t i = 1; i <= 4; i++) {
		announce(&w, A, 2 * i, 2 * i);
		wants_line_up(&w, find(&w, 2 * i));
	}
	wants_line_up(&w, find(&w, 2)); /* it stands there already */
	assert_ptr_equal(w.line, find(&w, 2));
	wants_leave_line(&w, find(&w, 2));
	wants_drop(&w, find(&w, 4));
	wants_line_up(&w, find(&w, 2));
	assert_ptr_equal(w.line, find(&w, 6));
	assert_ptr_equal(w.line->line_next, find(&w, 8));
	assert_ptr_equal(w.line->line_next->line_next, find(&w, 2));
	wants_free(&w);
}

/* --- memory runs out ----------------------------------------------------- */

/* Each allocation of what one announcement needs fails in turn. */
static unsigned announce_without_memory(unsigned before)
{
	long left = 0, failed;

	do {
		struct wants w;

		wants_init(&w, PLENTY, 42);
		for (unsigned i = 0; i < before; i++)
			announce(&w, A, 100 * i + 10, 100 * i + 50);
		scarce_after(left++, false);
		announce(&w, B, 1, 30); /* cuts the first in two */
		failed = scarce_end();
		check_all(&w);
		announce(&w, B, 1, 30); /* said again, all of it is wanted */
		check_all(&w);
		for (uint64_t seq = 1; seq <= 30; seq++)
			assert_true(find(&w, seq)->announced & 1u << B);
		wants_free(&w);
	} while (failed > 0);
	return (unsigned)left - 1;
}

TEST(without_memory_less_is_wanted_and_the_rest_stays_whole)
{
	unsigned failures = 0;

	for (unsigned before = 0; before < 10; before++)
		failures += announce_without_memory(before);
	assert_true(failures > 20);
}

/* Better too little than what is here already: it would be fetched again and
 * at last called lost. */
TEST(without_memory_the_rest_behind_a_message_is_forgotten)
{
	struct wants w;

	wants_init(&w, PLENTY, 42);
	announce(&w, A, 1, 9);
	scarce_after(0, true);
	assert_int_equal(wants_take(&w, find(&w, 5), 5, 5), 5);
	assert_int_equal(scarce_end(), 1);
	check_all(&w);
	assert_int_equal(find(&w, 1)->last, 4);
	assert_null(find(&w, 9));
	wants_free(&w);
}
