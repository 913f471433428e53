#include "seed/embedded.h"

#include "io/net/listener.h"
#include "io/os/complain.h"
#include "seed/seed.h"

#include <errno.h>
#include <string.h>

static int refuse(const struct config_seed *entry, int status, const char *why)
{
	complain("seed %s cannot start on %s, port %u: %s\n", entry->name,
		 entry->host, (unsigned)entry->port, why);
	return status;
}

/* A name may stand for several seeds: this one takes the first address that is
 * free. An address of the other family would be the same seed again. */
static int start_at(struct seed **s, const struct config_seed *entry,
		    struct seed_options o)
{
	struct addr v[SOCK_RESOLVE_MAX];
	int taken_family = 0;
	size_t n = 0;
	bool itself;
	enum err e = listener_resolve(entry->host, entry->port, v, &n, &itself);

	if (e == ERR_NOT_FOUND)
		return refuse(entry, EXIT_CONFIG, "no such host");
	for (size_t i = 0; i < n; i++) {
		if (taken_family != 0 && v[i].family != taken_family)
			continue;
		if (!config_may_listen(o.config, &v[i]))
			return refuse(entry, EXIT_CONFIG,
				      "without a key only loopback is served; "
				      "set [security] key_file, or insecure");
		o.listen = &v[i];
		o.listen_count = n - i;
		e = seed_start(s, &o);
		if (e == ERR_OK)
			return EXIT_DONE;
		if (e == ERR_SYSTEM && errno == EADDRINUSE)
			taken_family = v[i].family;
	}
	return refuse(entry, EXIT_FAILED,
		      e == ERR_SYSTEM ? strerror(errno) : err_text(e));
}

int embedded_seed_start(struct seed **s, const struct config *c,
			const char *name, struct log *log)
{
	struct seed_options o = {
		.config = c, .log = log, .list_name = name, .watches_keys = true
	};
	size_t entry = config_seed_find(c, name);
	int status;

	if (entry == c->seed_count) {
		complain("no entry '%s' in [seeds]\n", name);
		return EXIT_CONFIG;
	}
	status = keys_start(&o.keys, "seed", c->security.key_file);
	if (status == EXIT_DONE)
		status = start_at(s, &c->seeds[entry], o);
	if (status != EXIT_DONE)
		keys_close(o.keys);
	return status;
}

void embedded_seed_end(struct seed *s)
{
	struct keys *keys;

	if (s == NULL)
		return;
	keys = s->to_us.keys;
	seed_stop(s);
	seed_join(s);
	keys_close(keys);
}
