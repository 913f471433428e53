/* Values, through the daemon of this machine. */
#ifndef LIBRARY_VALUES_H
#define LIBRARY_VALUES_H

#include "library/handle.h"
#include "wire/record.h"
#include "wire/record.h"

/* Performs an operation of seedpeer_begin_value. Returns 0 or a failure. */
int values_perform(seedpeer *p, int operation, const char *keys,
		   struct bytes data, char **json);
/* Ends the follower and closes the idle connections, after the stop. */
void values_end(struct parts *parts);
/* Logs the warning of a result and returns 0, or returns its failure. error: 0,
 * or the errno to use in place of that of its status. */
int values_conclude(seedpeer *p, const char *keys, struct value_result r,
		    int error);

#endif
