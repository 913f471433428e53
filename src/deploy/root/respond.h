/* The root process's side of a question: it issues tickets, and forks a worker
 * for each command and examination. It waits for none of them, so they delay no
 * release, network key or shutdown. */
#ifndef DEPLOY_RESPOND_H
#define DEPLOY_RESPOND_H

#include "deploy/pure/ticket.h"
#include "deploy/root/install.h"

struct responder {
	const struct installer *installer;
	int stop_fd; /* a signalfd, which a worker inherits for its own signals
		      */
	struct ticket tickets[TICKETS];
	int examiner; /* its process, or 0 */
};

/* Returns a socket that receives the answer, without its ID, as one packet. If
 * it ends without one, or is -1, a check must be asked again later. */
int respond(struct responder *r, const char *text);
/* Reaps the workers that have ended, and returns whether any is left. */
bool respond_reap(struct responder *r);
/* Ends an examination, because an installation would falsify it. */
void respond_interrupt(struct responder *r);
/* Ends the commands if the system is shutting down. Otherwise they outlive the
 * agent, because a package upgrade restarts that, and must not be cut short. */
void respond_stop(struct responder *r);

#endif
