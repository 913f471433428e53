/* Checks the pure state of deployments: offers, waves and counts of verdicts.
 */
#include "deploy/pure/offer.h"
#include "deploy/pure/survey.h"
#include "invariants/invariant.h"

WRAP(offer_record_outcome);
WRAP(offer_reports_progress);
WRAP(survey_compute_verdicts);
WRAP(wave_offer_to_all);
WRAP(wave_offer_to_next);

/* An unsuccessful try is followed by a pause. An installation makes the
 * releases due that have failed while it was waiting. */
void __wrap_offer_record_outcome(struct offer *o, enum release_outcome outcome,
				 struct offer *list, int64_t now_ms)
{
	__real_offer_record_outcome(o, outcome, list, now_ms);
	INVARIANT(o->outcome == outcome &&
		  o->backlog == offer_newest_stable_serial(list));
	if (outcome != OUTCOME_INSTALLED) {
		INVARIANT(o->retry.due_ms > now_ms &&
			  o->retry.due_ms <= now_ms + PAUSE_MAX_MS);
		return;
	}
	for (const struct offer *k = list; k != NULL; k = k->next)
		if (o->release.serial <= k->backlog)
			INVARIANT(k->outcome != OUTCOME_FINAL &&
				  (k->outcome != OUTCOME_FAILED ||
				   k->retry.due_ms <= now_ms));
}

/* Only new progress is published, and a pause follows each report. */
bool __wrap_offer_reports_progress(struct offer *o, int64_t now_ms)
{
	uint64_t before = o->reported;
	bool reports = __real_offer_reports_progress(o, now_ms);

	INVARIANT(o->reported == (reports ? o->fetched : before));
	INVARIANT(!reports ||
		  (o->reported > before && o->report.due_ms > now_ms));
	return reports;
}

static size_t count_offered(const struct machine *m, size_t count)
{
	size_t offered = 0;

	for (size_t i = 0; i < count; i++)
		offered += m[i].offered;
	return offered;
}

/* A wave has at most `size` machines, none of them from an earlier wave. */
size_t __wrap_wave_offer_to_next(struct machine *m, size_t count, size_t size,
				 bool or_absent, struct buf *line)
{
	size_t before = count_offered(m, count);
	size_t n = __real_wave_offer_to_next(m, count, size, or_absent, line);

	INVARIANT(n <= size && count_offered(m, count) == before + n);
	return n;
}

/* The last wave has every machine, and passes over no absent one. */
void __wrap_wave_offer_to_all(struct machine *m, size_t count, bool stable,
			      struct buf *line)
{
	__real_wave_offer_to_all(m, count, stable, line);
	for (size_t i = 0; i < count; i++)
		INVARIANT(m[i].offered && !(m[i].absent && m[i].passed_over));
}

/* The totals of a key survey agree with its rows. */
struct survey_result
__wrap_survey_compute_verdicts(const struct key_survey *s,
			       const struct key_notice *issued)
{
	struct survey_result r = __real_survey_compute_verdicts(s, issued);
	size_t of[VERDICTS] = { 0 };

	for (size_t i = 0; i < r.count; i++)
		of[r.rows[i].verdict]++;
	INVARIANT(r.applied == of[VERDICT_APPLIED]);
	INVARIANT(r.staying == r.count - of[VERDICT_EXCLUDED]);
	INVARIANT((r.awaited != NULL) == (of[VERDICT_NO_ANSWER] > 0));
	return r;
}
