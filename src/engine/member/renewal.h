/* After a key was removed: the links under it are made anew under another, one
 * after the other and with pauses, so that no peer loses all its links at once.
 * If no key was kept, they are all closed at once. Main thread. */
#ifndef MEMBER_RENEWAL_H
#define MEMBER_RENEWAL_H

#include "engine/member/member.h"

struct renewal {
	struct member *me;
	int64_t next_ms; /* 0 while there is nothing to do */
	int64_t read_ms; /* when the key file was last looked at */
};

/* SIGHUP: reads the key file again. What is wrong with it is said in the log,
 * and then the old keys stay. */
void renewal_reload(struct renewal *r);
/* When no_key_fd was written: the same, as nobody sends a SIGHUP to a pipeline.
 * Says something only when the file has other keys, and looks once a second. */
void renewal_look(struct renewal *r);
/* Milliseconds until the next link's turn, -1: never; as poll takes it. */
int renewal_wait(const struct renewal *r);
/* Makes one link anew if it is time. */
void renewal_go_on(struct renewal *r);

#endif
