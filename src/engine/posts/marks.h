/* collected.db: how far each run of a sender has been handled. Any thread. */
#ifndef POSTS_MARKS_H
#define POSTS_MARKS_H

#include "io/log/log.h"
#include "wire/post_batch.h"

#define MARKS_FILE "collected.db"
#define MARKS_MAX 1000000

/* The file is made at its first use, and keeps at most `most` marks. */
void marks_open(const char *folder, long long most, struct log *log);
void marks_close(void);
/* Fills in the mark of m->run, with zeros if it has none. Returns NULL, or the
 * reason for a failure. It fails for as long as a noted mark cannot be saved.
 */
const char *marks_read(struct post_mark *m);
void marks_note(struct post_mark m);
/* Saves the noted marks with one sync. After a failure they stay noted. */
void marks_save(void);

#endif
