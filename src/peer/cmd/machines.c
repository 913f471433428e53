#include "peer/cmd/machines.h"

#include "client/value_client.h"
#include "io/os/complain.h"
#include "peer/cmd/waiting.h"

int machines_fetch(const struct options *o, struct buf *records)
{
	bool needed = o->all || o->forget != NULL;
	struct profile profile = options_profile(o);
	struct value_result r =
		value_failure(VALUE_FAILED, "%s", err_text(ERR_NOMEM));
	struct value_client *c;

	profile.wait_ms = needed ? profile.wait_ms : 0;
	c = value_client_new(&profile, -1);
	value_client_on_wait(c, waiting_announce, o);
	if (c != NULL)
		r = value_client_call(
			c,
			(struct msg_value_request){ .action = VALUE_MACHINES },
			records);
	value_client_free(c);
	if (!needed || r.status == VALUE_OK)
		return EXIT_DONE;
	complain("peer: cannot read the known machines: %s\n", r.reason);
	return EXIT_UNREACHABLE;
}
