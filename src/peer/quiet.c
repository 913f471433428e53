#include "peer/quiet.h"

#include "io/clock.h"
#include "io/complain.h"
#include "peer/input.h"
#include "peer/output.h"

int quiet_wait(const struct peer *p)
{
	const struct options *o = p->options;

	if (!o->receive || o->send || !o->wait_given)
		return -1;
	return clock_left(output_last_ms(p->output) + o->wait_ms);
}

void quiet_look(struct peer *p)
{
	const struct options *o = p->options;

	if (quiet_wait(p) != 0)
		return;
	if (!sub_has_heard(p->sub) && !endpoint_is_linked(p->endpoint)) {
		input_say_alone(p);
		peer_finish(p, EXIT_UNREACHABLE);
	} else if (o->count > 0) {
		complain("peer: no message for %g s, and --count wants more\n",
			 (double)o->wait_ms / 1000);
		peer_finish(p, EXIT_FAILED);
	} else {
		peer_finish(p, EXIT_DONE);
	}
}
