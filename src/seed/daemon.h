/* The process around a seed: which address is its own, its log, its start.
 *
 * Main only, before and after the seed's threads. What goes wrong is said on
 * stderr in one line.
 */
#ifndef SEED_DAEMON_H
#define SEED_DAEMON_H

#include "io/log/log.h"
#include "io/settings/options.h"
#include "io/settings/reload.h"
#include "seed/seed.h"

struct seed_daemon {
	struct options options; /* read by options_read */
	struct reload reload;
	char own[CONFIG_SETTING_MAX]; /* "seeds.NAME", where it listens */
	const char *fixed[3];
	const char *name;  /* its entry of [seeds], NULL: none */
	struct keys *keys; /* NULL: none */
	struct log *log;
	struct seed *seed;
	struct http *http; /* NULL: off */
	struct map *map;   /* for its page */
};

#define SEED_DAEMON_RUNS (-1) /* not an exit status */

/* Listens on --listen, else on the entry that was named, else on the first
 * entry that is free. SEED_DAEMON_RUNS, or how to exit. */
int seed_daemon_start(struct seed_daemon *d);
/* --check: says what of the configuration would keep it from that, or that all
 * is well, without listening or leaving a trace. Returns how to exit. */
int seed_daemon_check(struct seed_daemon *d);
void seed_daemon_stop(struct seed_daemon *d);
/* SIGHUP: reads the configuration and the keys again. */
void seed_daemon_reload(struct seed_daemon *d);
/* One line with seed_status in the log. */
void seed_daemon_log_status(struct seed_daemon *d);

#endif
