/* The library's calls that read and write values through the local daemon. */
#ifndef LIBRARY_VALUES_H
#define LIBRARY_VALUES_H

#include "library/handle.h"
#include "wire/record.h"
#include "wire/record.h"

/* Runs an operation of seedpeer_begin_value to its end. Returns 0 or -errno. */
int values_run_operation(seedpeer *p, int operation, const char *keys,
			 struct bytes data, char **json);
/* Joins the thread of seedpeer_follow, and closes the idle connections to the
 * daemon. The handle must be stopped. */
void values_end(struct parts *parts);
/* Converts a result to 0 or -errno, and logs any warning of a successful one. A
 * nonzero `error` overrides the errno that r.status would give. */
int values_result_to_errno(seedpeer *p, const char *keys, struct value_result r,
			   int error);

#endif
