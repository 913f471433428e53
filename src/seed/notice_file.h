/* Serves the notice, a signed order to change the network key, to callers that
 * hold one of the keys (passes) that it lists. Only its header is kept in
 * memory, and each look-up of a pass checks whether the file has changed.
 * Thread-safe. */
#ifndef SEED_NOTICE_FILE_H
#define SEED_NOTICE_FILE_H

#include "io/os/thread.h"
#include "io/transport/talk.h"
#include "wire/notice.h"

#include <limits.h>
#include <sys/stat.h>

struct notice_file {
	char path[PATH_MAX]; /* the notice's path; empty if none is served */
	struct log *log;
	struct mutex mu;  /* guards the fields below (notice.mu) */
	struct stat seen; /* the file's status at the last attempt to load it */
	enum err state;   /* the result of the last attempt to load the file */
	int fd;           /* the open notice file, or -1 if none is served */
	struct notice_head head;
	/* The current minute and the notices sent in it, to limit logging. */
	int64_t minute, sent;
};

/* Prepares to serve NOTICE_FILE from the directory of config_path. If
 * config_path is NULL, no notice is served. */
void notice_file_init(struct notice_file *f, const char *config_path,
		      struct log *log);
void notice_file_free(struct notice_file *f);
/* A pass_finder callback: finds the key with that id among those that may fetch
 * the notice. Reloads the file first if it has changed. */
bool notice_file_find_pass(void *file, const struct key_id *id,
			   struct member_key *out);
/* Answers a Get Notice, with the content if its serial exceeds `after`. Sending
 * the frame may stall for timeout_ms, and sending the content for
 * NOTICE_GAP_MS. */
void notice_file_send(struct notice_file *f, struct talk *t,
		      const struct addr *who, uint64_t after,
		      int64_t timeout_ms);

#endif
