/* The packets between the two processes of the agent. The courier sends a
 * request, and reads replies up to REPLY_DONE. */
#ifndef DEPLOY_CHANNEL_H
#define DEPLOY_CHANNEL_H

#include "deploy/pure/decide.h"

enum { REQUEST_INSPECT, REQUEST_ADMIT, REQUEST_INSTALL };

/* This and the content are all that the root process takes from the courier. */
struct request {
	uint8_t kind;
	char release[RELEASE_MAX + 1];
};

struct reply {
	enum {
		REPLY_TARGET,  /* an inspection has one for each target */
		REPLY_CONTENT, /* with a pipe for the content */
		REPLY_DONE
	} kind;
	enum outcome outcome;
	char name[TARGET_NAME_MAX + 1];
	struct result result;
};

/* Sends a reply, with a descriptor unless that is -1. */
bool channel_reply(int channel, const struct reply *reply, int fd);
bool channel_receive(int channel, struct reply *reply, int *fd);

#endif
