/* The marker that a daemon leaves in [control] directory. It lists the settings
 * that describe the daemon as a member, and outlives it, so that other programs
 * of the machine know which of their settings are the daemon's. Any thread. */
#ifndef IO_MARKER_H
#define IO_MARKER_H

#include "io/settings/profile.h"

#define MARKER_LOOK_MS 500  /* programs check for a new marker this often */
#define MARKER_WAIT_MS 3000 /* a daemon waits this long for their port */

/* The parts of a program's configuration that it has to leave to a daemon. */
struct reserved {
	bool marked;  /* a daemon runs here, or once did */
	bool durable; /* one with a state_dir */
	bool port, http, state_dir, name, tags;
	/* A setting of the program that no daemon here shares, or "". */
	char unshared[CONFIG_SETTING_MAX];
	/* Reserved settings that the program would use, as "a, b"; or "". */
	char withheld[80];
};

/* Writes the marker unless it is up to date. Returns whether it did. */
bool marker_write(const struct profile *o, const struct config *c);
/* Lets a daemon wait for a resource that it has found in use since began_ms:
 * writes its marker, pauses, and returns true while a program may still release
 * the resource. */
bool marker_await(const struct profile *o, int64_t began_ms);
struct reserved marker_check(const struct profile *o, const struct config *c);

#endif
