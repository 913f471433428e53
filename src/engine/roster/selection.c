#include "engine/roster/selection.h"

#include <string.h>
#include <strings.h>

bool list_has(const char *list, const char *item, size_t n)
{
	for (size_t size; *list != '\0'; list += size + (list[size] == ',')) {
		size = strcspn(list, ",");
		if (size == n && memcmp(list, item, n) == 0)
			return true;
	}
	return false;
}

bool list_has_all(const char *list, const char *items)
{
	for (size_t n; *items != '\0'; items += n + (items[n] == ',')) {
		n = strcspn(items, ",");
		if (!list_has(list, items, n))
			return false;
	}
	return true;
}

bool selection_is_given(struct selection s)
{
	return *s.tags != '\0' || *s.names != '\0';
}

bool selection_matches_member(struct selection s, const struct member_record *m)
{
	struct about about = about_split(m->about);

	if (!list_has_all(about.tags, s.tags))
		return false;
	return *s.names == '\0' ||
	       list_has(s.names, about.name, strlen(about.name));
}

static bool has_selected_member_named(struct selection s,
				      const struct snapshot *list,
				      const char *name, size_t n)
{
	for (size_t i = 0; i < list->count + list->absent; i++)
		if (selection_matches_member(s, &list->members[i]) &&
		    list_has(about_split(list->members[i].about).name, name, n))
			return true;
	return false;
}

/* Appends a "did you mean" hint if a member's name differs from `name` only in
 * letter case. */
static void suggest_name(const struct snapshot *list, const char *name,
			 size_t n, struct buf *why)
{
	for (size_t i = 0; i < list->count + list->absent; i++) {
		struct about about = about_split(list->members[i].about);

		if (strlen(about.name) == n &&
		    strncasecmp(about.name, name, n) == 0 &&
		    strncmp(about.name, name, n) != 0) {
			buf_fmt(why, "; did you mean %s?", about.name);
			return;
		}
	}
}

bool selection_check(struct selection s, const struct snapshot *list,
		     struct buf *why)
{
	for (size_t n; *s.names != '\0'; s.names += n + (s.names[n] == ',')) {
		n = strcspn(s.names, ",");
		if (has_selected_member_named(s, list, s.names, n))
			continue;
		buf_fmt(why, "no member%s is named %.*s",
			*s.tags != '\0' ? " with these tags" : "", (int)n,
			s.names);
		if (list->lacks_edges)
			buf_str(why, "; an edge reaches only full members");
		if (list->doubt != nullptr)
			buf_fmt(why, "; %s", list->doubt);
		suggest_name(list, s.names, n, why);
		return false;
	}
	return true;
}

bool selection_apply(struct selection s, struct snapshot *list, struct buf *why)
{
	bool known = selection_check(s, list, why);
	size_t kept = 0, live = 0;

	for (size_t i = 0; i < list->count + list->absent; i++) {
		if (!selection_matches_member(s, &list->members[i]))
			continue;
		list->members[kept++] = list->members[i];
		live += i < list->count;
	}
	list->count = live;
	list->absent = kept - live;
	return known;
}
