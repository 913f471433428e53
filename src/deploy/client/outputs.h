/* Fetches the output of a release's failed steps for `deploy push`, because no
 * published result has it; see pure/step_output.h. */
#ifndef DEPLOY_OUTPUTS_H
#define DEPLOY_OUTPUTS_H

#include "deploy/client/ask.h"

/* The most machines that are asked. Their lines fit in one question, whatever
 * their names. */
#define OUTPUTS_MACHINES_MAX 300

struct outputs {
	struct output_of_machine {
		char name[ABOUT_NAME_MAX + 1];
		char *text; /* its NAME.output, or NULL */
	} at[OUTPUTS_MACHINES_MAX];
	size_t count;
	struct asking asking;
};

/* Notes a machine on which the release has failed, if its error lacks a step's
 * output. */
void outputs_note_failure(struct outputs *o, const struct machine *m);
/* Asks the noted machines, which takes a second signature with a->key. Says on
 * stderr why an output stays missing. */
void outputs_fetch(struct outputs *o, const struct arguments *a,
		   const struct release *r);
/* Completes the machine's error with the fetched output, if there is any. */
void outputs_insert(const struct outputs *o, struct machine *m);

#endif
