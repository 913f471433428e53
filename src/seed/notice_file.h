/* The notice that a seed serves to callers with a pass. Only its head is kept
 * in memory, and each hello checks whether the file has changed. Any thread. */
#ifndef SEED_NOTICE_FILE_H
#define SEED_NOTICE_FILE_H

#include "io/os/thread.h"
#include "io/transport/talk.h"
#include "wire/notice.h"

#include <limits.h>
#include <sys/stat.h>

struct notice_file {
	char path[PATH_MAX]; /* empty: the seed has no such file */
	struct log *log;
	struct mutex mu;  /* notice.mu; guards the rest */
	struct stat seen; /* the version that was last tried */
	enum err state;   /* what came of that */
	int fd;           /* -1: no notice */
	struct notice_head head;
	int64_t minute, sent; /* notices sent in that minute */
};

/* config_path may be NULL. */
void notice_file_init(struct notice_file *f, const char *config_path,
		      struct log *log);
void notice_file_free(struct notice_file *f);
/* Looks up a pass of the notice, as a pass_finder. */
bool notice_file_find_pass(void *file, const struct key_id *id,
			   struct member_key *out);
/* Answers a Get Notice. timeout_ms is time without progress; the content gets
 * NOTICE_GAP_MS. */
void notice_file_send(struct notice_file *f, struct talk *t,
		      const struct addr *who, uint64_t after,
		      int64_t timeout_ms);

#endif
