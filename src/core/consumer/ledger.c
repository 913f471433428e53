#define HASH_NONFATAL_OOM 1

#include "core/consumer/ledger.h"

#include "core/consumer/holdback.h"
#include "core/tables/ranges.h"
#include "core/tables/retired.h"

#include <stdlib.h>
#include <uthash.h>
#include <utlist.h>

/* The announcement of a message may trail a later message by this much. */
#define PATIENCE_MS 1000
#define HOLES_MAX 4096      /* of a run; beyond that the oldest becomes a gap */
#define EXCLUDED_MAX 524288 /* ranges of a run: 8 MiB */

/* The delivery state of one run. */
struct track {
	struct kin kin; /* must be first */
	struct identity run;
	struct holdback *held;
	struct ranges had;  /* delivered or skipped */
	struct ranges done; /* `had`, plus undeliverable messages */
	/* Messages to skip when they arrive. They are not in `had`, because
	 * they may be far ahead of the stream, with a hole before each. */
	struct ranges excluded;
	uint64_t newest;   /* the last seq that was passed on in order */
	uint64_t expected; /* later runs at its address wait up to this seq */
	uint64_t recorded; /* runs_seen at its last entry for the checkpoint */
	bool waits;        /* for an earlier run at its address */
	bool resumed;      /* it is in the checkpoint */
	bool from_start;   /* see is_owed */
	bool unsigned_had; /* the last message had no signature */
	bool has_holes;    /* it is in with_holes */
	uint64_t hole;     /* start of the first hole at the last check */
	int64_t hole_ms;   /* when that hole was first seen */
	struct track *prev, *next;           /* by_use */
	struct track *hole_prev, *hole_next; /* with_holes */
	UT_hash_handle hh;
};

/* --- holes and order --- */

static bool next_hole(const struct track *t, uint64_t from, struct span *hole)
{
	uint64_t last = ranges_newest(&t->done);

	if (t->expected == 0 && !t->from_start && t->held == NULL &&
	    t->done.n > 0 && from < t->done.v[0].first)
		from = t->done.v[0].first;
	return ranges_gap(&t->done, from,
			  last > t->expected ? last : t->expected, hole);
}

static void list_holes(struct ledger *l, struct track *t, bool any)
{
	if (any && !t->has_holes)
		DL_APPEND2(l->with_holes, t, hole_prev, hole_next);
	else if (!any && t->has_holes)
		DL_DELETE2(l->with_holes, t, hole_prev, hole_next);
	t->has_holes = any;
}

/* Returns the seq up to which nothing is missing. */
static uint64_t complete_to(const struct track *t)
{
	return t->done.n > 0 && t->done.v[0].first == 1 ? t->done.v[0].last : 0;
}

static struct track *predecessor(const struct track *t)
{
	return (struct track *)t->kin.earlier;
}

/* Makes the gaps of the earlier runs at the address final. It stops at a run
 * that has passed on a message, which has already closed its own
 * predecessors. */
static void close_predecessors(struct track *t)
{
	for (bool last = false; !last && (t = predecessor(t)) != NULL;) {
		last = t->newest > 0;
		if (complete_to(t) > t->newest)
			t->newest = complete_to(t);
	}
}

/* Emits an event to an ordered consumer. A message that arrives after its gap
 * is dropped if it would break the order. A gap omits the messages that arrived
 * while it was held back. */
static void emit_in_order(struct ledger *l, struct track *t,
			  const struct sub_event *e)
{
	struct span v = { 0, e->range.first - 1 };
	struct sub_event part = *e;

	if (e->batch != NULL && e->range.last > t->newest) {
		if (t->newest == 0)
			close_predecessors(t);
		if (part.range.first <= t->newest)
			part.range.first = t->newest + 1;
		t->newest = e->range.last;
		l->emit(l->ctx, &part);
	}
	while (e->batch == NULL &&
	       ranges_gap(&t->had, v.last + 1, e->range.last, &v)) {
		part.range.first = v.first;
		part.range.last = v.last;
		l->emit(l->ctx, &part);
	}
}

static void release(struct ledger *l, struct track *t, uint64_t seq)
{
	struct sub_event e;

	while (holdback_take(&t->held, &l->held, seq, &e)) {
		emit_in_order(l, t, &e);
		batch_release(e.batch);
	}
}

static struct track *successor(const struct track *t)
{
	return (struct track *)t->kin.later;
}

static bool holds_up_successor(const struct track *t)
{
	return t != NULL &&
	       (t->waits || t->held != NULL || complete_to(t) < t->expected);
}

/* Emits the held events of the run and its successors that are now in order. */
static void release_lineage(struct ledger *l, struct track *t)
{
	for (struct track *next; t != NULL; t = next) {
		if (!t->waits)
			release(l, t, complete_to(t));
		next = successor(t);
		if (next == NULL || next->waits == holds_up_successor(t))
			return;
		next->waits = !next->waits;
	}
}

/* Returns whether messages of the run or of a successor wait for its holes. */
static bool holds_up_messages(const struct track *t)
{
	while (t->held == NULL && successor(t) != NULL && successor(t)->waits)
		t = successor(t);
	return t->held != NULL;
}

/* Emits the event, or holds it back until it is in order. If memory for that is
 * lacking, its messages become a gap. */
static void pass_on(struct ledger *l, struct track *t,
		    const struct sub_event *e)
{
	if (l->held_max == 0 || e->kind == SUB_SKIPPED)
		l->emit(l->ctx, e);
	else if (!t->waits && t->held == NULL &&
		 e->range.last <= complete_to(t))
		emit_in_order(l, t, e);
	else if (!holdback_add(&t->held, &l->held, e))
		l->emit(l->ctx, &(struct sub_event){ .kind = SUB_GAP,
						     .evicted = true,
						     .range = e->range });
}

/* --- entering events --- */

/* Returns whether the consumer must be told of the gap. The source has applied
 * the rule of guarantee.c. In addition, a hole in history that the consumer has
 * begun to read is reported if the consumer was slow, has resumed, or expects
 * order. Sources before 0.3.0 know no ages, so for them only the beginning of a
 * run can be history. */
static bool is_owed(const struct ledger *l, const struct track *t,
		    const struct sub_event *gap)
{
	bool begun = t->had.n > 0 && t->had.v[0].first < gap->range.first;

	if (gap->claim == CLAIM_HISTORY)
		return begun && (gap->evicted || t->resumed || l->held_max > 0);
	return gap->claim == CLAIM_OWED || begun || t->from_start;
}

/* Enters the parts of the event that are new, and passes them on. */
static bool enter(struct ledger *l, struct track *t, const struct sub_event *e)
{
	const struct ranges *known = e->kind == SUB_GAP ? &t->done : &t->had;

	for (struct span v = { 0, e->range.first - 1 };
	     ranges_gap(known, v.last + 1, e->range.last, &v);) {
		bool excluded = ranges_cut(&t->excluded, &v);
		struct sub_event part = *e;

		part.range.first = v.first;
		part.range.last = v.last;
		if (excluded || (e->kind == SUB_GAP && !is_owed(l, t, &part))) {
			part.kind = SUB_SKIPPED;
			part.batch = NULL;
		}
		if (ranges_insert(&t->done, v.first, v.last) != ERR_OK ||
		    (e->kind != SUB_GAP &&
		     ranges_insert(&t->had, v.first, v.last) != ERR_OK))
			return false;
		t->recorded = l->runs_seen;
		pass_on(l, t, &part);
	}
	return true;
}

/* Passes on duplicates of a long idle run as skipped, so that the checkpoint
 * keeps the run. No size of checkpoint would suffice otherwise: restarting
 * nodes with full tables fetch dropped runs from each other again and again. */
static void renew(struct ledger *l, struct track *t, const struct range *r)
{
	struct sub_event e = { .kind = SUB_SKIPPED, .repeated = true };
	struct span v;

	if (l->runs_seen - t->recorded <= l->runs_max / 2 || t->held != NULL ||
	    !ranges_overlap(&t->had, r->first, r->last, &v))
		return;
	t->recorded = ++l->runs_seen;
	e.range = (struct range){ t->run, v.first, v.last };
	l->emit(l->ctx, &e);
}

static bool give_up(struct ledger *l, struct track *t, struct span v)
{
	return enter(
		l, t,
		&(struct sub_event){ .kind = SUB_GAP,
				     .claim = CLAIM_OWED,
				     .range = { t->run, v.first, v.last } });
}

static void bound_holes(struct ledger *l, struct track *t, struct ranges *set)
{
	while (set->n > HOLES_MAX) {
		struct span v = { set->v[0].last + 1, set->v[1].first - 1 };

		if (!give_up(l, t, v))
			return;
		release(l, t, v.last); /* before the gap counts as had */
		if (ranges_insert(set, v.first, v.last) != ERR_OK)
			return;
	}
}

/* Enforces the limits and releases held events after a change of the run. Old
 * exclusions are removed half at a time, so that each is moved only a few
 * times. */
static void tidy(struct ledger *l, struct track *t)
{
	struct ranges *excluded = &t->excluded;
	uint64_t middle =
		excluded->n > 1 ? excluded->v[excluded->n / 2].last : 0;
	struct span hole;

	bound_holes(l, t, &t->had);
	bound_holes(l, t, &t->done);
	if (middle > 0 &&
	    (middle <= complete_to(t) || excluded->n >= EXCLUDED_MAX))
		(void)!ranges_remove(excluded, 1, middle);
	release_lineage(l, t);
	list_holes(l, t, next_hole(t, 1, &hole));
}

/* Resets the run at its first signed message. Earlier unsigned messages in its
 * name were forged, and must not use up its seqs (R18). */
static void note_signer(struct ledger *l, struct track *t,
			const struct batch *b)
{
	if (t->unsigned_had && b->key[0] != '\0') {
		release(l, t, SEQ_MAX);
		ranges_free(&t->had);
		ranges_free(&t->done);
		t->newest = 0;
	}
	t->unsigned_had = b->key[0] == '\0';
}

/* --- the table --- */

static void forget(struct ledger *l, struct track *t)
{
	struct sub_event e;

	list_holes(l, t, false);
	DL_DELETE(l->by_use, t);
	HASH_DEL(l->table, t);
	lineage_remove(&l->lineage, &t->kin);
	while (holdback_take(&t->held, &l->held, SEQ_MAX, &e))
		batch_release(e.batch);
	ranges_free(&t->had);
	ranges_free(&t->done);
	ranges_free(&t->excluded);
	free(t);
}

void ledger_free(struct ledger *l)
{
	while (l->table != NULL)
		forget(l, l->table);
	if (l->forgotten != NULL)
		retired_free(l->forgotten);
	free(l->forgotten);
	l->forgotten = NULL;
}

/* Remembers how far a forgotten run was complete, so that its beginning is
 * no hole if the run returns. The lowest bit says that it had no gaps either;
 * only then is none of it new. */
static void remember(struct ledger *l, const struct track *t)
{
	uint64_t last = complete_to(t);
	struct span gap;
	bool had = last > 0 && !ranges_gap(&t->had, 1, last, &gap);

	if (l->forgotten == NULL) {
		l->forgotten = malloc(sizeof *l->forgotten);
		if (l->forgotten == NULL)
			return;
		retired_init(l->forgotten, l->secret);
	}
	retired_add(l->forgotten, &t->run, last << 1 | had, t->unsigned_had);
}

static void recall(const struct ledger *l, struct track *t)
{
	uint64_t entry;

	if (l->forgotten == NULL)
		return;
	entry = retired_last(l->forgotten, &t->run, &t->unsigned_had);
	t->newest = entry >> 1;
	if (t->newest > 0 && ranges_insert(&t->done, 1, t->newest) == ERR_OK &&
	    (entry & 1) != 0)
		(void)!ranges_insert(&t->had, 1, t->newest);
}

static void forget_oldest(struct ledger *l)
{
	struct track *t = l->by_use;

	for (struct span v = { 0, 0 }; next_hole(t, v.last + 1, &v);)
		(void)give_up(l, t, v);
	release(l, t, SEQ_MAX);
	release_lineage(l, t);
	remember(l, t);
	forget(l, t);
}

static struct track *add_track(struct ledger *l, const struct identity *run,
			       unsigned hash)
{
	struct track *t = calloc(1, sizeof *t);

	if (t == NULL)
		return NULL;
	if (l->table != NULL && HASH_COUNT(l->table) >= l->runs_max)
		forget_oldest(l);
	t->run = *run;
	t->from_start =
		l->behind || (l->since != 0 && run->incarnation > l->since);
	if (l->held_max == 0 ||
	    lineage_add(&l->lineage, &t->kin, &t->run, l->secret))
		HASH_ADD_BYHASHVALUE(hh, l->table, run, IDENTITY_BYTES, hash,
				     t);
	if (t->hh.tbl == NULL) {
		lineage_remove(&l->lineage, &t->kin);
		free(t);
		return NULL;
	}
	l->runs_seen++;
	recall(l, t);
	t->waits = holds_up_successor(predecessor(t));
	return t;
}

static struct track *track_of(struct ledger *l, const struct identity *run)
{
	struct track *t = l->by_use != NULL ? l->by_use->prev : NULL;
	unsigned hash;

	if (l->by_use != NULL && identity_equal(&t->run, run))
		return t;
	hash = (unsigned)hash_keyed(l->secret, run, IDENTITY_BYTES);
	HASH_FIND_BYHASHVALUE(hh, l->table, run, IDENTITY_BYTES, hash, t);
	if (t != NULL)
		DL_DELETE(l->by_use, t);
	else
		t = add_track(l, run, hash);
	if (t != NULL)
		DL_APPEND(l->by_use, t);
	return t;
}

/* Stops waiting for expected messages, because a source that has overtaken the
 * consumer may have forgotten their runs. */
static void drop_expectations(struct ledger *l)
{
	for (struct track *t = l->with_holes, *next; t != NULL; t = next) {
		next = t->hole_next;
		t->expected = 0;
		tidy(l, t);
	}
}

/* --- the interface --- */

bool ledger_put(struct ledger *l, const struct sub_event *e)
{
	const struct range *r = &e->range;
	struct track *t;
	bool good = true;

	if (e->kind == SUB_BEHIND || e->kind == SUB_CURRENT) {
		if (l->behind && e->kind == SUB_CURRENT)
			drop_expectations(l);
		l->behind = e->kind == SUB_BEHIND;
		return true;
	}
	if (e->kind == SUB_EXPECTED && l->held_max == 0)
		return true;
	t = track_of(l, &r->run);
	if (t == NULL)
		return false;
	if (e->batch != NULL) {
		note_signer(l, t, e->batch);
		renew(l, t, r);
	}
	if (e->kind == SUB_OWN)
		good = ranges_insert(&t->excluded, r->first, r->last) == ERR_OK;
	else if (e->kind == SUB_NOT_OWN)
		good = ranges_remove(&t->excluded, r->first, r->last) == ERR_OK;
	else if (e->kind == SUB_EXPECTED)
		t->expected = r->last;
	else
		good = enter(l, t, e);
	tidy(l, t);
	return good && ledger_limit(l, l->held_max);
}

bool ledger_resume(struct ledger *l, const struct range *r)
{
	struct track *t = track_of(l, &r->run);
	struct span hole;

	if (t == NULL)
		return false;
	t->resumed = true;
	t->recorded = l->runs_seen;
	if (t->had.n >= HOLES_MAX / 2)
		return ranges_insert(&t->excluded, r->first, r->last) == ERR_OK;
	if (ranges_insert(&t->had, r->first, r->last) != ERR_OK ||
	    ranges_insert(&t->done, r->first, r->last) != ERR_OK)
		return false;
	list_holes(l, t, next_hole(t, 1, &hole));
	return true;
}

bool ledger_limit(struct ledger *l, uint64_t bytes)
{
	for (struct track *t = l->with_holes, *next;
	     t != NULL && l->held > bytes; t = next) {
		struct span v;

		next = t->hole_next;
		while (l->held > bytes && holds_up_messages(t) &&
		       next_hole(t, 1, &v)) {
			if (!give_up(l, t, v))
				return false;
			tidy(l, t);
		}
	}
	return true;
}

size_t ledger_holes(struct ledger *l, int64_t now_ms, struct range *out,
		    size_t max)
{
	size_t n = 0;

	for (struct track *t = l->with_holes; t != NULL; t = t->hole_next) {
		struct span v = { 0, 0 };
		bool any = next_hole(t, 1, &v);

		if (v.first != t->hole)
			t->hole_ms = now_ms;
		t->hole = v.first;
		if (!l->behind && now_ms - t->hole_ms < PATIENCE_MS)
			continue;
		for (; any && n < max; any = next_hole(t, v.last + 1, &v))
			out[n++] = (struct range){ t->run, v.first, v.last };
	}
	return n;
}
