#include "core/tables/machine_list.h"

#include "base/edge.h"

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

static bool has_all_edges(const struct machine_list *l)
{
	size_t edges = 0;

	for (size_t i = 0; i < l->n; i++)
		edges += addr_is_edge(&l->v[i].id.addr);
	return edges >= MACHINE_EDGES_MAX;
}

/* Removes the oldest edge, or the oldest full member. One must exist. */
static void remove_oldest(struct machine_list *l, bool edge)
{
	size_t i = 0;

	while (addr_is_edge(&l->v[i].id.addr) != edge)
		i++;
	remove_at(l, i);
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
	    (addr_is_edge(&m->id.addr) && has_all_edges(l)) ||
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
	if (addr_is_edge(&m->id.addr) && has_all_edges(l))
		remove_oldest(l, true);
	if (l->n == MACHINES_MAX)
		remove_oldest(l, false);
	machine_list_merge(l, m);
}

void machine_list_renew_edge(struct machine_list *l,
			     const struct member_record *m)
{
	size_t i = find_by_name_or_address(l, m->about, &m->id.addr);

	if (i < l->n ? !addr_is_edge(&l->v[i].id.addr) : !has_all_edges(l))
		machine_list_put(l, m);
}
