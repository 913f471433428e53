/* Writes of many records at once. */
#ifndef PEER_CMD_VALUE_IMPORT_H
#define PEER_CMD_VALUE_IMPORT_H

#include "engine/client/value_client.h"
#include "io/settings/options.h"

/* Each returns the exit status, and appends the stamps of its writes, unless
 * `stamps` is NULL. */

/* Writes records with distinct keys, in as many requests as they need. */
int import_records(struct value_client *c, const struct record *v, size_t n,
		   struct buf *stamps);
/* Writes the JSON lines of stdin, or the deletions of --matching. */
int import_batch(struct value_client *c, const struct options *o,
		 struct buf *stamps);

#endif
