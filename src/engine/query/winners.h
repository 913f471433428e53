/* A winner is the only run that has proven a reserved name beside a namesake.
 * Later calls dial it without a census. Any thread. */
#ifndef QUERY_WINNERS_H
#define QUERY_WINNERS_H

#include "engine/roster/snapshot.h"

void winner_note(const struct member_record *m);
bool winner_find(const char *name, struct member_record *out);
void winner_forget(const char *name);

#endif
