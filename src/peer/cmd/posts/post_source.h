/* `post --file`: copies the source to the daemon in parts, and then queues it
 * with one last call. The daemon thus never opens a client's path, and a poster
 * that fails queues nothing. */
#ifndef PEER_POST_SOURCE_H
#define PEER_POST_SOURCE_H

#include "peer/cmd/posts/poster.h"

/* Queues the file, and returns an enum rpc_status. Prints no error. */
int post_source_queue(struct poster *p);
/* Shows how far the file with the post `seq` has come, by the daemon's last
 * answer. Then pauses briefly, since each piece would end the next call. */
void post_source_show_progress(struct poster *p, uint64_t seq);
/* Tells a user at a terminal of --file, if stdin is a binary file. */
void post_source_hint_if_binary(void);

#endif
