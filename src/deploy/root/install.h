/* Installs a release as a transaction. The path always holds one whole version,
 * and returns to the last that passed after a failure or a crash. */
#ifndef DEPLOY_INSTALL_H
#define DEPLOY_INSTALL_H

#include "deploy/pure/decide.h"
#include "deploy/root/records.h"

struct installer {
	const char *config;
	struct records records;
	int channel; /* to the courier */
};

/* Installs a release that decide_admission has accepted. */
enum outcome install_release(struct installer *in, struct record *r,
			     const struct release *release,
			     const struct evidence *e);
/* Puts back the files of an unfinished attempt, without running a command. */
bool install_restore_files(struct record *r);
/* Completes the rollback of an attempt that a crash has interrupted. */
void install_recover(struct installer *in, struct record *r);

#endif
