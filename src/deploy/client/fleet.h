/* The machines and their results, as `push` and `status` see and print them. */
#ifndef DEPLOY_FLEET_H
#define DEPLOY_FLEET_H

#include "deploy/client/network.h"
#include "deploy/command.h"

#define FLEET_METRIC "seedpeer_deploy_result"

struct fleet {
	seedpeer *peer;
	struct machine *machines;
	size_t count;
	const char *patterns; /* of the values */
	struct listing values;
	bool json, metrics;
	bool all; /* absent machines must succeed too */
	int target_width, name_width, result_width;
};

/* Waits for the daemon, and lists the machines and the values. Returns an exit
 * status. */
int fleet_open(struct fleet *f, const struct arguments *a,
	       const char *patterns);
/* Passes over the machines that have gone absent, as long as no machine may
 * have begun the release: it could cut off others too. */
void fleet_note_absences(struct fleet *f, const struct release *own);
void fleet_close(struct fleet *f);
/* Reads the machine's result. Returns false, with zeros, if it has no valid
 * one. */
bool fleet_result(const struct fleet *f, const char *target,
		  const struct machine *m, struct result *r);
/* Finds the target's newest stable release for the machine; NULL means any. */
bool fleet_stable(const struct fleet *f, const char *target,
		  const struct machine *m, struct release *r);
void fleet_print(const struct fleet *f, const char *target,
		 const struct machine *m, enum verdict v);

#endif
