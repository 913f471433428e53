#include "deploy/pure/contact.h"

#include "wire/answer.h"

enum kind { SEED, OUTBOUND, NAMES, INBOUND, SEED_PORT, DIRECT, KINDS };

static const struct {
	const char *name, *error;
} kinds[KINDS] = {
	{ "seed", "no seed accepts this machine" },
	{ "outbound", "this machine cannot connect to any other" },
	{ "names", "the names of the seeds do not resolve" },
	{ "inbound", "no other machine can connect to this one" },
	{ "seed_port", "no other machine can connect to this one's seed" },
	{ "direct", "no other machine can connect to this one directly" },
};

/* Returns whether the probe reports the value `works` for this kind of
 * connection. A missing field matches neither true nor false. */
static bool probe_reports(const char *answer, enum kind kind, bool works)
{
	return answer_is(answer, kinds[kind].name, works ? "true" : "false");
}

/* Returns the first kind of connection that has stopped working, or KINDS if
 * none has. */
static enum kind first_lost_connection_kind(const char *before,
					    const char *after)
{
	enum kind k = SEED;

	while (k < KINDS && !(probe_reports(before, k, true) &&
			      probe_reports(after, k, false)))
		k++;
	return k;
}

bool contact_has_connection(const char *answer)
{
	enum kind k = SEED;

	while (k < KINDS && (k == NAMES || !probe_reports(answer, k, true)))
		k++;
	return k < KINDS;
}

bool contact_check_none_lost(const char *before, const char *after,
			     bool may_relay)
{
	enum kind lost = first_lost_connection_kind(before, after);

	if (lost < (may_relay && !probe_reports(before, SEED_PORT, false)
			    ? DIRECT
			    : KINDS))
		return FAIL("%s", kinds[lost].error);
	return contact_has_connection(after) ||
	       FAIL("the agent reports no connection");
}

bool contact_is_down(const char *before, const char *after)
{
	return first_lost_connection_kind(before, after) <= NAMES ||
	       !contact_has_connection(after);
}

bool contact_needs_relay(const char *before, const char *after)
{
	return first_lost_connection_kind(before, after) == INBOUND &&
	       probe_reports(before, DIRECT, true) &&
	       !probe_reports(before, SEED_PORT, false) &&
	       !probe_reports(after, SEED_PORT, false);
}
