/* The progress line of an upload or a download, on a terminal. */
#ifndef PEER_CMD_METER_H
#define PEER_CMD_METER_H

#include "engine/client/file_client.h"
#include "io/settings/options.h"

enum { METER_READING = 0 }; /* a stage before those of a file_call */

struct size_text {
	char s[32];
};

/* One pass over the files of a folder. While it is the `ctx` of a call, the
 * line adds the progress of that call to it. */
struct meter_pass {
	int stage;
	uint64_t done, total; /* the total is 0 if it is unknown */
};

struct size_text size_text(uint64_t bytes);
int size_percent(uint64_t done, uint64_t total);

/* Sets up the call from the options, so that it shows its progress. */
void meter_begin(struct file_call *f, const struct options *o);
void meter_advance(struct meter_pass *p, uint64_t bytes);
void meter_erase(void);

#endif
