/* The progress line of an upload or a download, on a terminal. */
#ifndef PEER_CMD_METER_H
#define PEER_CMD_METER_H

#include "engine/client/file_client.h"
#include "io/settings/options.h"

/* The stage of scanning a folder, before FILE_COPYING and FILE_TRANSFERRING. */
enum { METER_READING = 0 };

struct size_text {
	char s[32];
};

/* The progress of one pass over a folder's files. While file_call.ctx points to
 * it, the progress line shows `done` plus the bytes of the current file. */
struct meter_pass {
	int stage;
	uint64_t done, total; /* in bytes; total is 0 if it is unknown */
};

struct size_text size_text(uint64_t bytes);
int size_percent(uint64_t done, uint64_t total);

/* Initializes the call f from the options, and makes it show a progress
 * line. */
void meter_begin(struct file_call *f, const struct options *o);
void meter_advance(struct meter_pass *p, uint64_t bytes);
void meter_erase(void);

#endif
