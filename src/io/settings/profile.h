/* Describes the program that runs a member or a client. The modules below
 * bin/peer and the library read this instead of the command line. It is filled
 * in once. */
#ifndef IO_SETTINGS_PROFILE_H
#define IO_SETTINGS_PROFILE_H

#include "config/config.h"

#define OPTIONS_FILE_SYSTEM "/etc/seedpeer/config.ini"
#define PROFILE_WAIT_MS 10000
#define PROFILE_FILE_WAIT_MS 60000
#define PROFILE_SIGN_NEEDS_STATE \
	"[security] sign needs a [peer] state_dir for the key"

enum source { SOURCE_FILE, SOURCE_ENVIRONMENT, SOURCE_OPTION };

struct options;

struct profile {
	const struct config *config;   /* as it was at the start */
	const char *config_path;       /* NULL: no file was read */
	const uint8_t *sources;        /* by the index of config_next_chosen */
	const struct options *options; /* opaque; for reloads */

	bool daemon; /* it serves its machine; otherwise it does one or both: */
	bool publishes, subscribes;
	bool needs_identity; /* it may publish in any way, so it has to sign */
	bool needs_history;  /* even if it only publishes */
	bool may_attach;     /* to a local daemon, as its client */
	bool may_move;       /* to another port if its own is taken */
	bool has_log;        /* a log file, and a control socket */
	bool has_hooks, has_http;

	const char *topics; /* the filter of its subscription */
	bool ordered, since_last;
	int64_t wait_ms;
	bool outlasts_holds; /* a hold for a slow neighbor restarts the wait */
};

/* Reads the configuration of a program without a command line, and sets the
 * first group of fields and has_hooks. *config is the same as p->config. path:
 * as -c, or NULL. settings: texts as for --set, each with its NUL. *why gets
 * the reason of an error, or warnings. Call profile_free either way. Any
 * thread. */
enum err MUST_CHECK profile_read(struct profile *p, struct config **config,
				 const char *path, const struct buf *settings,
				 char *const *envp, struct buf *why);
void profile_free(struct profile *p);

#endif
