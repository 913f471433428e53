/* The parts of the commands for values that are particular to files. */
#ifndef PEER_CMD_FILES_H
#define PEER_CMD_FILES_H

#include "engine/client/file_client.h"
#include "io/settings/options.h"

/* Stores the content, and writes the reference. */
struct value_result upload(struct file_call *f, const struct options *o,
			   struct buf *stamps);
/* Waits for a copy, and returns a result that warns if there is none. */
struct value_result upload_await_copy(struct file_call *f);
/* Gets the file, and sets *r. Returns an exit status, which overrides that of
 * *r, if the output has failed. */
int download(struct file_call *f, const struct options *o,
	     struct value_result *r);
/* Appends the table of `peer files`. */
void file_table(struct buf *b, struct value_client *c, struct bytes records,
		const struct options *o);

#endif
