/* The census for a query to one known machine, whose cost does not grow with
 * the network (R32). It blocks. */
#ifndef QUERY_NARROW_H
#define QUERY_NARROW_H

#include "engine/query/request.h"

/* Returns false if the request needs the whole list. Otherwise *e is the result
 * of census_take, and *out is right only for the selected name. Once it has
 * asked the seeds it sets how->quiet, so that no warning is repeated. */
bool narrow_census(struct snapshot *out, const struct request *q,
		   struct snapshot_options *how, struct bytes machines,
		   enum err *e);

#endif
