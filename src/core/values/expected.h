/* The machines that the seeds remember. Each may hold values, so a new table
 * that meets no complete one waits for them (R25). */
#ifndef CORE_VALUES_EXPECTED_H
#define CORE_VALUES_EXPECTED_H

#include "core/tables/machine_list.h"
#include "core/values/exchange.h"

/* Adds those whose values this daemon would accept. Both functions do nothing
 * in a node without values. */
void expected_add(struct machine_list *l, const struct step *s,
		  const struct member_list *machines);
/* Returns a machine whose values an incomplete table may lack, or NULL. */
const struct member_record *expected_missing(const struct machine_list *l,
					     const struct step *s);

#endif
