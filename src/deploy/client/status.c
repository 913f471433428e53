/* `deploy status`: prints the last reports of the known machines. */
#include "deploy/client/fleet.h"

#include <sys/param.h>

/* Finds the target's newest stable release that selects the machine. */
static bool find_stable(const struct fleet *f, const char *target,
			const struct machine *m, struct release *r)
{
	struct key prefix;
	const char *trial;

	FORMAT(prefix.text, KEY_RELEASE "%s.", target);
	for (size_t i = f->values.count; i-- > 0;)
		if (text_skip(&(const char *){ f->values.at[i].key },
			      prefix.text) &&
		    listing_offer(&f->values.at[i], r, &trial) &&
		    trial == NULL && tags_match(r->target.tags, m->about.tags))
			return true;
	return false;
}

/* Prints the lines of a target, and returns whether they pass. */
static bool show(const struct fleet *f, const struct arguments *a,
		 const char *target)
{
	bool passes = true, shown = false;
	struct release stable;
	struct result r;

	for (const struct machine *m = f->machines; m < f->machines + f->count;
	     m++) {
		bool selected = find_stable(f, target, m, &stable);
		enum verdict v;

		if (!fleet_result(f, target, m, &r) && !selected)
			continue;
		v = verdict_of_status(m, &r, selected ? &stable : NULL);
		fleet_print(f, target, m, v, &r);
		passes &= verdict_passes_status(m, v, a->all);
		shown = true;
	}
	if (!shown && a->count > 0)
		SAY("no machine has the target %s", target);
	return passes && (shown || a->count == 0);
}

/* Replaces `name` by the next target in alphabetical order, if there is one. */
static bool next_target(const struct fleet *f, const struct arguments *a,
			char name[TARGET_NAME_MAX + 1])
{
	char next[TARGET_NAME_MAX + 1] = "", other[TARGET_NAME_MAX + 1];

	for (size_t i = 0;
	     i < (a->count > 0 ? (size_t)a->count : f->values.count); i++) {
		const char *text =
			a->count > 0 ? a->operands[i] : f->values.at[i].key;

		if ((a->count > 0 || text_skip(&text, KEY_RELEASE) ||
		     text_skip(&text, KEY_RESULT)) &&
		    target_name(&text, other) && strcmp(other, name) > 0 &&
		    (*next == '\0' || strcmp(other, next) < 0))
			FORMAT(next, "%s", other);
	}
	memcpy(name, next, sizeof next);
	return *name != '\0';
}

int command_status(const struct arguments *a)
{
	char name[TARGET_NAME_MAX + 1];
	struct fleet f = { 0 };
	int status;

	for (int i = 0; i < a->count; i++) {
		const char *rest = a->operands[i];

		if (!target_name(&rest, name) ||
		    (*rest != '\0' && strcmp(rest, ".target") != 0)) {
			SAY("'%s' is not the name of a target", a->operands[i]);
			return EXIT_USAGE;
		}
	}
	status = fleet_open(&f, a,
			    KEY_RELEASE "> " KEY_RESULT "> " KEY_AGENT ">");
	for (*name = '\0'; status == EXIT_DONE && next_target(&f, a, name);)
		f.target_width = MAX(f.target_width, (int)strlen(name));
	if (status == EXIT_DONE && f.target_width == 0)
		SAY("nothing has been deployed");
	while (f.target_width > 0 && next_target(&f, a, name))
		if (!show(&f, a, name))
			status = EXIT_FAILED;
	fleet_close(&f);
	return status;
}
