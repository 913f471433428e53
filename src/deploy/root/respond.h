/* The responder, which is the agent's root process for questions. It issues
 * tickets, and forks a worker for each command and examination. It waits for
 * none of them, and not for the installer. */
#ifndef DEPLOY_RESPOND_H
#define DEPLOY_RESPOND_H

#include "deploy/pure/ticket.h"

struct responder {
	const char *config, *state;
	int stop_fd; /* a signalfd, which a worker inherits for its own signals
		      */
	struct ticket tickets[TICKETS];
	int examiner;                   /* its process, or 0 */
	int64_t examined_ms, rested_ms; /* when it began; when the next may */
};

/* Returns a socket that receives the answer, without its ID, as one packet. If
 * it ends without one, or is -1, a check must be asked again later. */
int respond(struct responder *r, const char *text);
/* Answers the messenger until a channel closes. Returns whether that was the
 * installer's, which ends the agent. */
bool respond_run(struct responder *r, int messenger, int installer);

#endif
