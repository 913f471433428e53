/* If several members use a reserved name and exactly one daemon proves its
 * right to it, that daemon is the name's winner. This cache lets later calls
 * dial the winner without fetching the member list. The functions are
 * thread-safe. */
#ifndef QUERY_WINNERS_H
#define QUERY_WINNERS_H

#include "engine/roster/snapshot.h"

void winner_remember(const struct member_record *m);
bool winner_find(const char *name, struct member_record *out);
void winner_forget(const char *name);

#endif
