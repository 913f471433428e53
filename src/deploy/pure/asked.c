#include "deploy/pure/asked.h"

enum verdict asked_before(const struct machine *m, const char *ready)
{
	if (m->duplicate)
		return VERDICT_DUPLICATE;
	if (m->absent)
		return VERDICT_ABSENT;
	if (!m->has_agent)
		return VERDICT_NO_AGENT;
	return ready != NULL && strcmp(ready, m->since) == 0
		       ? VERDICT_OK
		       : VERDICT_UNSUPPORTED;
}

enum verdict asked_answered(enum question_kind kind, const struct answer *a)
{
	bool ok = a->result == VERDICT_OK && a->status == 0;
	const char *rest = a->body;
	struct finding finding;
	struct hash ticket;

	if (kind == QUESTION_TICKET)
		return ok && hash_parse(rest, strlen(rest), &ticket)
			       ? VERDICT_OK
			       : VERDICT_REFUSED;
	if (kind == QUESTION_CHECK) {
		while (finding_parse(&rest, &finding))
			continue;
		return ok && *rest == '\0' ? VERDICT_OK : VERDICT_NO_ANSWER;
	}
	return ok || (a->result == VERDICT_FAILED && a->status != 0) ||
			       a->result == VERDICT_TIMEOUT ||
			       a->result == VERDICT_REFUSED
		       ? a->result
		       : VERDICT_UNKNOWN;
}

enum verdict asked_silent(enum question_kind kind, bool sent)
{
	if (kind != QUESTION_RUN)
		return VERDICT_NO_ANSWER;
	return sent ? VERDICT_UNKNOWN : VERDICT_REFUSED;
}

bool asked_is_problem(enum verdict v, const struct result *r, bool wanted,
		      bool had)
{
	if (v == VERDICT_UNSELECTED)
		return wanted && !r->removed && (r->serial > 0 || had);
	return v != VERDICT_APPLIED;
}

enum ending asked_ending(const struct asked_tally *t)
{
	if (t->total > 0 && t->passed == t->total)
		return ENDING_SUCCESS;
	if (t->unusable)
		return ENDING_NO_DAEMON;
	return t->metrics && !t->interrupted ? ENDING_SUCCESS : ENDING_FAILURE;
}
