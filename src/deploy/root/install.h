/* Installs a release as a transaction. The path always holds one whole version,
 * and returns to the last that passed after a failure or a crash. */
#ifndef DEPLOY_INSTALL_H
#define DEPLOY_INSTALL_H

#include "deploy/pure/decide.h"
#include "deploy/root/lifeline.h"
#include "deploy/root/records.h"

struct installer {
	const char *config;
	struct records records;
	int channel; /* to the courier */
	struct lifeline *lifeline;
};

/* Installs a release that decide_admission has accepted. */
enum outcome install_release(struct installer *in, struct record *r,
			     const struct release *release,
			     const struct evidence *e);
/* Counts an interruption, and restores its files without running a command. */
void install_recover(struct installer *in, struct record *r);
/* Undoes the attempt, and reports r->cause. If the files cannot be swapped
 * back, the attempt stays open and keeps the old content. */
void install_roll_back(struct installer *in, struct record *r);

#endif
