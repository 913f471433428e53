#include "peer/stdio/idle.h"

#include "io/os/clock.h"
#include "io/os/complain.h"
#include "engine/member/hub/hub.h"
#include "peer/stdio/input.h"
#include "peer/stdio/output.h"

#define AUDIT_MS 1500 /* wait this long after the start for the gap check */
#define STEP_MS 50

static bool awaits_audit(const struct peer *p)
{
	return !p->run.attached &&
	       (p->options->ordered || p->options->since_last) &&
	       clock_ms() < p->run.member.started_ms + AUDIT_MS &&
	       hub_stats(p->run.member.hub).auditing;
}

int idle_wait(const struct peer *p)
{
	const struct options *o = p->options;
	int64_t since_ms = endpoint_steady_ms(p->run.endpoint);

	/* Without a daemon, silence proves nothing. */
	if (!o->receive || o->send || !o->wait_given || since_ms == INT64_MAX)
		return -1;
	if (awaits_audit(p))
		return STEP_MS;
	if (output_last_ms(p->output) > since_ms)
		since_ms = output_last_ms(p->output);
	if (p->idle_from_ms > since_ms)
		since_ms = p->idle_from_ms;
	return clock_left(since_ms + o->wait_ms);
}

enum idle_verdict idle_judge(bool linked, bool heard, bool fetching,
			     bool counts)
{
	if (fetching)
		return linked ? IDLE_RESTART : IDLE_CUT_OFF;
	if (!heard && !linked)
		return IDLE_ALONE;
	return counts ? IDLE_TOO_FEW : IDLE_DONE;
}

void idle_look(struct peer *p)
{
	const struct options *o = p->options;
	enum idle_verdict v;

	if (idle_wait(p) != 0)
		return;
	v = idle_judge(endpoint_is_linked(p->run.endpoint),
		       sub_has_heard(p->sub), sub_is_fetching(p->sub),
		       o->count > 0);
	if (v == IDLE_RESTART) {
		p->idle_from_ms = clock_ms() + STEP_MS;
	} else if (v == IDLE_CUT_OFF) {
		complain("peer: disconnected while history was arriving\n");
		peer_finish(p, EXIT_UNREACHABLE);
	} else if (v == IDLE_ALONE) {
		input_say_alone(p);
		peer_finish(p, EXIT_UNREACHABLE);
	} else if (v == IDLE_TOO_FEW) {
		complain("peer: no message for %g s, and --count wants more\n",
			 (double)o->wait_ms / 1000);
		peer_finish(p, EXIT_FAILED);
	} else {
		peer_finish(p, EXIT_DONE);
	}
}
