#include "engine/query/narrow.h"

#include "engine/roster/census.h"
#include "wire/machine.h"

/* Returns whether the list has the machine's name at another address, or with
 * tags that are not selected. Both need the full list: the seeds have omitted
 * deaths at other addresses, and the error about tags may suggest any
 * member. */
static bool contradicts_machine_record(const struct snapshot *list,
				       struct selection s,
				       const struct member_record *known)
{
	for (size_t i = 0; i < list->count; i++) {
		const struct member_record *m = &list->members[i];

		if (snapshot_compare_names(m, known) == 0 &&
		    (snapshot_compare_addresses(m, known) != 0 ||
		     !selection_matches_member(s, m)))
			return true;
	}
	return false;
}

bool census_for_one_machine(struct snapshot *out, const struct request *q,
			    struct snapshot_options *how, struct bytes machines,
			    enum err *e)
{
	struct snapshot_options narrow = *how;
	struct member_record known;

	if (!request_is_query(q) || q->all || *q->selection.names == '\0' ||
	    !machine_find(machines, q->selection.names, &known) ||
	    !selection_matches_member(q->selection, &known))
		return false;
	narrow.only = &known;
	*e = census_take(out, &narrow, machines, CENSUS_LISTED);
	how->quiet = true;
	if (!contradicts_machine_record(out, q->selection, &known))
		return true;
	snapshot_free(out);
	return false;
}
