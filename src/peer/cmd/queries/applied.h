/* Implements --applied, and --confirm of writes. The state is static, so a
 * process can wait only once, in its main thread. All functions return an exit
 * status. */
#ifndef PEER_CMD_APPLIED_H
#define PEER_CMD_APPLIED_H

#include "io/settings/options.h"
#include "wire/record.h"

/* Call this before writing `keys` keys. With --applied, it checks that the wait
 * is possible, and records the members that must answer. Otherwise it does
 * nothing. */
int applied_prepare(const struct options *o, size_t keys);
/* Waits until the members' hooks have applied the writes that `stamps`
 * identifies. */
int applied_await(struct options *o, struct bytes stamps);
/* Waits until the members have received the writes that `stamps` identifies
 * (--confirm). */
int command_confirm_writes(struct options *o, struct bytes stamps);
/* Runs --applied without a write: asks about the existing keys that match the
 * patterns on the command line, or about all keys. */
int command_applied(struct options *o);

#endif
