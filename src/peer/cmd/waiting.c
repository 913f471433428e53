#include "peer/cmd/waiting.h"

#include "io/admin/marker.h"
#include "io/os/complain.h"
#include "io/settings/places.h"

#include <string.h>
#include <unistd.h>

void waiting_announce(const void *ctx)
{
	const struct options *o = ctx;
	const char *program = o->invocation.argv[0], *path = o->config_path;
	struct profile profile = options_profile(o);
	struct buf how = { 0 }, shown = { 0 };

	if (!isatty(STDERR_FILENO) && marker_check(&profile, &o->config).marked)
		return;
	if (places_is_system(path))
		buf_fmt(&how, "sudo systemctl start %s@any", basename(program));
	else if (path != NULL && strchr(path, ' ') != NULL)
		buf_fmt(&how, "%s -c '%s'", program, path);
	else if (path != NULL)
		buf_fmt(&how, "%s -c %s", program, path);
	else
		buf_str(&how, program);
	buf_visible(&shown, how.data, how.len);
	complain("peer: waiting up to %g s for a daemon on this machine; "
		 "start one in another terminal: %s\n",
		 (double)profile.wait_ms / 1000, buf_said(&shown));
	buf_free(&shown);
	buf_free(&how);
}
