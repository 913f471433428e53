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

/* Returns whether the answer has this value. It may have neither. */
static bool says(const char *answer, enum kind kind, bool works)
{
	return answer_is(answer, kinds[kind].name, works ? "true" : "false");
}

/* Returns the first kind that has stopped working, or KINDS. */
static enum kind first_lost(const char *before, const char *after)
{
	enum kind k = SEED;

	while (k < KINDS && !(says(before, k, true) && says(after, k, false)))
		k++;
	return k;
}

bool contact_exists(const char *answer)
{
	enum kind k = SEED;

	while (k < KINDS && (k == NAMES || !says(answer, k, true)))
		k++;
	return k < KINDS;
}

bool contact_kept(const char *before, const char *after, bool may_relay)
{
	enum kind lost = first_lost(before, after);

	if (lost <
	    (may_relay && !says(before, SEED_PORT, false) ? DIRECT : KINDS))
		return FAIL("%s", kinds[lost].error);
	return contact_exists(after) || FAIL("the agent reports no connection");
}

bool contact_is_down(const char *before, const char *after)
{
	return first_lost(before, after) <= NAMES || !contact_exists(after);
}

bool contact_needs_relay(const char *before, const char *after)
{
	return first_lost(before, after) == INBOUND &&
	       says(before, DIRECT, true) && !says(before, SEED_PORT, false) &&
	       !says(after, SEED_PORT, false);
}
