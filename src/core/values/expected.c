#include "core/values/expected.h"

#include "wire/machine.h"

#include <string.h>

void expected_add(struct machine_list *l, const struct step *s,
		  const struct member_list *machines)
{
	const struct config *c = s->n->config;

	for (size_t i = 0; s->x != NULL && i < machines->n; i++) {
		struct about a = about_split(machines->v[i].about);

		if (strcmp(a.name, c->peer.about.name) != 0 &&
		    (!c->security.require_signed ||
		     strcmp(a.tags, MACHINE_SIGNS) == 0))
			machine_list_merge(l, &machines->v[i]);
	}
}

/* A machine writes its record (R26) after its first exchange, so a whole answer
 * that has the record has its values. A record from an interrupted answer or a
 * damaged file proves nothing, unless it says that the machine is forgotten. */
const struct member_record *expected_missing(const struct machine_list *l,
					     const struct step *s)
{
	if (s->x == NULL || s->x->table.complete)
		return NULL;
	for (size_t i = 0; i < l->n; i++) {
		struct about a = about_split(l->v[i].about);
		struct machine_key key = machine_key(a.name);
		const struct value *v =
			table_find(&s->x->table, text_of(key.s));

		if (v == NULL || !(s->x->informed || value_record(v).deleted))
			return &l->v[i];
	}
	return NULL;
}
