#include "io/transport/reject.h"

#include "io/os/clock.h"

#define REJECT_TEXT(name, text) text,
static const char *const reasons[] = { REJECT_LIST(REJECT_TEXT) };

/* Opens a new window for this reason; whoever does says what the last one
 * left out. */
static void turn_window(struct rejects *r, enum reject_reason reason,
			int64_t window)
{
	struct reject_counter *c = &r->by[reason];
	int_fast64_t old = atomic_load(&c->window);
	unsigned lines;

	if (old == window ||
	    !atomic_compare_exchange_strong(&c->window, &old, window))
		return;
	lines = atomic_exchange(&c->lines, 0);
	if (lines > REJECT_LINES)
		log_event(r->log, LOG_WARN, KIND_WARNING, WAY_IN, "reject",
			  NULL, "%s: %u more", reasons[reason],
			  lines - REJECT_LINES);
}

void reject_note(struct rejects *r, enum reject_reason reason,
		 const struct addr *who, const char *detail)
{
	reject_note_at(r, reason, who, detail, clock_ms());
}

void reject_note_at(struct rejects *r, enum reject_reason reason,
		    const struct addr *who, const char *detail, int64_t now_ms)
{
	struct reject_counter *c = &r->by[reason];

	atomic_fetch_add(&c->count, 1);
	turn_window(r, reason, now_ms / REJECT_WINDOW_MS);
	if (atomic_fetch_add(&c->lines, 1) < REJECT_LINES)
		log_event(r->log, LOG_WARN, KIND_WARNING, WAY_IN, "reject", who,
			  "%s: %s", reasons[reason], detail);
}

void reject_edge(struct rejects *r, const struct edge_bond *b,
		 const struct addr *who, const char *detail)
{
	struct addr edge = edge_address(&b->id);

	reject_note(r, REJECT_EDGE, b->side == EDGE_OTHER ? &edge : who, detail);
}

void reject_edge_talk(struct rejects *r, const struct addr *who,
		      const struct talk *t)
{
	if (t->turned_away == ERR_FORBIDDEN)
		reject_edge(r, &t->channel.bond, who, t->why);
}

uint64_t reject_count_if_recent(const struct rejects *r,
				enum reject_reason reason, int64_t within_ms)
{
	const struct reject_counter *c = &r->by[reason];

	return clock_ms() - c->window * REJECT_WINDOW_MS <= within_ms ? c->count
								      : 0;
}

void reject_talk(struct rejects *r, const struct addr *who,
		 const struct talk *t, enum err e, bool first)
{
	bool partial = inbox_partial(&t->inbox);

	if (e == ERR_SYNTAX)
		reject_note(r, REJECT_MALFORMED, who, t->why);
	else if (e == ERR_RANGE)
		reject_note(r, REJECT_OVERSIZED, who, t->why);
	else if (e == ERR_VERSION)
		reject_note(r, REJECT_VERSION, who, t->why);
	else if (e == ERR_KEY)
		reject_note(r, REJECT_KEY, who, t->why);
	else if (e == ERR_NOMEM)
		reject_note(r, REJECT_MEMORY, who, "no memory for a request");
	else if (e == ERR_TIMEOUT && first)
		reject_note(r, REJECT_HANDSHAKE, who,
			    partial ? "timed out with an incomplete request"
				    : "timed out waiting for a request");
	else if (partial &&
		 (e == ERR_TIMEOUT || e == ERR_CLOSED || e == ERR_RESET))
		reject_note(r, REJECT_TRUNCATED, who,
			    "connection closed mid-frame");
}

void reject_tell(struct rejects *r, struct figures *f)
{
	static const struct figure group =
		COUNTER("rejected", "rejected",
			"Rejected connections and requests, by reason", 0);

	figures_open(f, &group, "reason");
	for (int i = 0; i < REJECT_REASONS; i++)
		figures_part(f, reasons[i], atomic_load(&r->by[i].count));
}
