/* Values, through the daemon of this machine. */
#ifndef LIBRARY_VALUES_H
#define LIBRARY_VALUES_H

#include "library/handle.h"
#include "wire/record.h"

/* Performs an operation of seedpeer_begin_value. Returns 0 or a failure. */
int values_perform(seedpeer *p, int operation, const char *keys,
		   struct bytes data, char **json);
/* Ends the follower and closes the idle connections, after the stop. */
void values_end(struct parts *parts);

#endif
