/* A narrow census asks the seeds about one known machine instead of all
 * members, so its cost does not grow with the network (R32). It blocks. */
#ifndef QUERY_NARROW_H
#define QUERY_NARROW_H

#include "engine/query/request.h"

/* Asks the seeds about the one machine that a query selects. Returns false if
 * the whole member list is needed instead. Otherwise *e is the result of
 * census_take, and *out is reliable only for that name. After asking the seeds
 * it sets how->quiet, so that a second fetch repeats no warning. */
bool census_for_one_machine(struct snapshot *out, const struct request *q,
			    struct snapshot_options *how, struct bytes machines,
			    enum err *e);

#endif
