/* --applied, and --confirm of writes. Main thread, once in a process; all
 * return an exit status. */
#ifndef PEER_CMD_APPLIED_H
#define PEER_CMD_APPLIED_H

#include "io/settings/options.h"
#include "wire/record.h"

/* Checks that --applied can follow a write of that many keys, and notes the
 * members that must answer. Without that option it does nothing. */
int applied_prepare(const struct options *o, size_t keys);
/* Waits for the writes with those stamps. */
int applied_await(struct options *o, struct bytes stamps);
/* Likewise for --confirm. */
int command_confirm_writes(struct options *o, struct bytes stamps);
/* Asks without a write: for the records that match the patterns, or for all. */
int command_applied(struct options *o);

#endif
