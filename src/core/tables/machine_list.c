#include "core/tables/machine_list.h"

#include <string.h>

/* Returns the index of the first machine with that name or address, or l->n. */
static size_t find_by_name_or_address(const struct machine_list *l,
				      const char *name, const struct addr *a)
{
	size_t i = 0;

	while (i < l->n && about_compare_names(l->v[i].about, name) != 0 &&
	       !addr_equal(&l->v[i].id.addr, a))
		i++;
	return i;
}

static void remove_at(struct machine_list *l, size_t i)
{
	memmove(&l->v[i], &l->v[i + 1], (--l->n - i) * sizeof l->v[0]);
	l->changes++;
}

bool machine_list_has(const struct machine_list *l, const char *name,
		      const struct addr *a)
{
	return find_by_name_or_address(l, name, a) < l->n;
}

bool machine_list_move(struct machine_list *l, const char *name,
		       const struct addr *a, struct machine_list *to)
{
	size_t before = l->n;

	for (size_t i; (i = find_by_name_or_address(l, name, a)) < l->n;) {
		machine_list_put(to, &l->v[i]);
		remove_at(l, i);
	}
	return l->n < before;
}

void machine_list_merge(struct machine_list *l, const struct member_record *m)
{
	if (l->n == MACHINES_MAX ||
	    find_by_name_or_address(l, m->about, &m->id.addr) < l->n)
		return;
	l->v[l->n++] = *m;
	l->changes++;
}

void machine_list_put(struct machine_list *l, const struct member_record *m)
{
	for (size_t i;
	     (i = find_by_name_or_address(l, m->about, &m->id.addr)) < l->n;)
		remove_at(l, i);
	if (l->n == MACHINES_MAX)
		remove_at(l, 0);
	machine_list_merge(l, m);
}
