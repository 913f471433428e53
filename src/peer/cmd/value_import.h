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
/* Writes the JSON lines of stdin. */
int import_lines(struct value_client *c, const struct options *o,
		 struct buf *stamps);
/* Deletes the values that match o->topics, and prints their number. */
int import_deletions(struct value_client *c, const struct options *o,
		     struct buf *stamps);

#endif
