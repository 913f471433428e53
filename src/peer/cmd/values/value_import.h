/* Writes many records at once, for `put --json` and `delete --matching`. */
#ifndef PEER_CMD_VALUE_IMPORT_H
#define PEER_CMD_VALUE_IMPORT_H

#include "engine/client/value_client.h"
#include "io/settings/options.h"

/* Both functions return the exit status. Unless `stamps` is NULL, they append a
 * stamp that identifies each written record, for a later confirmation. */

/* Writes records with distinct keys, in as many requests as they need. */
int import_records(struct value_client *c, const struct record *v, size_t n,
		   struct buf *stamps);
/* Writes the JSON lines of stdin, or the deletions of --matching. */
int import_batch(struct value_client *c, const struct options *o,
		 struct buf *stamps);

#endif
