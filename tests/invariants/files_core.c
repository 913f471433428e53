/* Checks the pure state of a download: its pieces, its search for sources, and
 * the request window of each connection. */
#include "core/files/pace.h"
#include "core/files/pieces.h"
#include "core/files/search.h"

#include "invariant.h"

WRAP(pieces_verify);
WRAP(search_next);
WRAP(pace_record_delivery);

static uint64_t bytes_of_pieces(const struct pieces *p, const uint8_t *bits)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < p->count; i++)
		bytes += bitmap_has(bits, i) ? file_piece_size(p->size, i) : 0;
	return bytes;
}

/* The counters agree with the bitmaps. To save time, a large file is recounted
 * only for its first 16 pieces and at its end. */
void __wrap_pieces_verify(struct pieces *p, uint32_t piece, bool correct)
{
	uint64_t verified, begun;

	INVARIANT(!bitmap_has(p->have, piece));
	__real_pieces_verify(p, piece, correct);
	if (piece >= 16 && p->verified < p->count)
		return;
	verified = bytes_of_pieces(p, p->have);
	begun = bytes_of_pieces(p, p->begun);
	INVARIANT(p->verified == file_piece_count(verified));
	INVARIANT(verified <= p->held && p->held <= begun);
	INVARIANT((p->open.len == 0) == (verified == begun));
}

/* A dial takes one source from the queue, and needs a free connection. Each
 * stage begins with an empty queue, and each round ends as one failure. */
enum search_step __wrap_search_next(struct search *s,
				    const struct search_facts *f,
				    int64_t *budget_ms, struct rng *rng,
				    struct file_source *out)
{
	unsigned queued = s->queued, failures = s->failures;
	bool in_round = s->stage != SEARCH_WAIT;
	enum search_step step = __real_search_next(s, f, budget_ms, rng, out);

	INVARIANT(s->failures ==
		  failures + (in_round && s->stage == SEARCH_WAIT));
	INVARIANT(!s->offered || s->dialed == COST_RELAYED);
	if (step == SEARCH_DIAL) {
		INVARIANT(s->queued == queued - 1);
		INVARIANT(f->connections + f->silent < SOURCES_MAX);
	}
	if (step == SEARCH_NEIGHBORS)
		INVARIANT(s->queued == 0 && !s->source_seen);
	if (step == SEARCH_MACHINES)
		INVARIANT(s->queued == 0 && !s->widen_at_once);
	return step;
}

/* Only bytes that count as outstanding are delivered. */
void __wrap_pace_record_delivery(struct pace *p, int64_t now_ms, uint32_t bytes)
{
	uint64_t before = p->outstanding;

	__real_pace_record_delivery(p, now_ms, bytes);
	INVARIANT(bytes <= before && p->outstanding == before - bytes);
	INVARIANT(p->probed || bytes < BLOCK_BYTES);
}
