/* The courier's side of a question: it passes each to the root process, and
 * publishes the answer when that arrives. It never waits for one. */
#ifndef DEPLOY_ANSWERS_H
#define DEPLOY_ANSWERS_H

#include "deploy/client/network.h"
#include "deploy/pure/question.h"

#define PENDING_MAX 32 /* further questions wait for a place */

struct answers {
	/* Asks the root process, and returns the socket of respond(). */
	int (*ask)(void *ctx, const char *text);
	void *ctx;
	size_t count;
	struct pending {
		char lane[LANE_MAX + 1], id[ID_MAX + 1];
		enum question_kind kind;
		int socket; /* holds the answer until that is published */
	} at[PENDING_MAX];
	int64_t due_ms; /* when a question must be asked again */
};

/* Publishes the answers that have arrived, passes on the new questions, and
 * deletes the output of withdrawn ones. With `leaving`, it passes on none, and
 * reports the running commands as unknown. */
bool answers_work(struct answers *a, seedpeer *p, const struct listing *values,
		  const char *machine, bool leaving);

#endif
