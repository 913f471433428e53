/* The simulated surroundings of both ends of the local socket (fuzz_local.c):
 * a clock, connections, and a member that is a real node without threads. */
#ifndef LOCAL_WORLD_H
#define LOCAL_WORLD_H

#include "fuzz.h"
#include "node_fixture.h"

#include "engine/member/member.h"

#define CONNECTIONS 4
#define KEY_ID "0000000000000000" /* of the client's key */

struct connection {
	bool open, ended, blocked, broken;
	struct buf in;  /* for the code under test to read */
	struct buf out; /* an incomplete frame that it wrote */
	size_t frames;  /* complete ones */
	int copies;     /* of its descriptor */
	bool accepted, values;
};

struct world {
	struct tape script;
	struct fixture *f;
	struct member member;
	struct connection connections[CONNECTIONS], *current;
	size_t piece; /* the most bytes in one read or write */
	bool calling; /* `current` waits to be accepted */
	bool congested, foreign_daemon, key_unreadable;
	int64_t changed_ms; /* when the neighbor came or left */
	/* Sees each frame that is written. */
	void (*check)(struct connection *c, const struct message *m);
	void (*idle)(void);  /* runs while the code under test waits in poll */
	void (*serve)(void); /* `idle` while a client of values is served */
};

extern struct world world;

/* Runs the gateway's loop until it has handled one round of events. */
void world_run_gateway(void);

#endif
