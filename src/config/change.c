/* What is different between two configurations. */
#include "config/config.h"

#include "base/ascii.h"
#include "config/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool same_value(const struct config_key *k, const struct config *a,
		       const struct config *b)
{
	const char *x = (const char *)a + k->offset;
	const char *y = (const char *)b + k->offset;

	/* Behind the end of a text may stand what was there before. */
	return config_is_text(k) ? strcmp(x, y) == 0
				 : memcmp(x, y, k->size) == 0;
}

size_t config_seed_find(const struct config *c, const char *name)
{
	size_t i = 0;

	while (i < c->seed_count && strcmp(c->seeds[i].name, name) != 0)
		i++;
	return i;
}

bool config_seed_same(const struct config_seed *a, const struct config_seed *b)
{
	return a->port == b->port && a->nth == b->nth && a->of == b->of &&
	       ascii_casecmp(a->host, b->host) == 0;
}

size_t config_seed_place(const struct config *c, const struct config_seed *s)
{
	size_t i = 0;

	while (i < c->seed_count && !config_seed_same(&c->seeds[i], s))
		i++;
	return i;
}

bool config_has_seed(const struct config *c, const struct config_seed *s)
{
	return config_seed_place(c, s) < c->seed_count;
}

/* First those of a, gone or with another address; then the new ones of b. */
static bool other_seed(const struct config *a, const struct config *b,
		       size_t at, char setting[CONFIG_SETTING_MAX])
{
	bool old = at < a->seed_count;
	const struct config_seed *s =
		old ? &a->seeds[at] : &b->seeds[at - a->seed_count];
	const struct config *other = old ? b : a;
	size_t twin = config_seed_find(other, s->name);

	if (twin < other->seed_count &&
	    (!old || config_seed_same(s, &other->seeds[twin])))
		return false;
	snprintf(setting, CONFIG_SETTING_MAX, "%s.%s", CONFIG_SEEDS_SECTION,
		 s->name);
	return true;
}

bool config_next_change(const struct config *a, const struct config *b,
			size_t *at, char setting[CONFIG_SETTING_MAX])
{
	size_t n = config_key_count + a->seed_count + b->seed_count;

	while (*at < config_key_count) {
		const struct config_key *k = &config_keys[(*at)++];

		if (same_value(k, a, b))
			continue;
		snprintf(setting, CONFIG_SETTING_MAX, "%s.%s", k->section,
			 k->name);
		return true;
	}
	while (*at < n)
		if (other_seed(a, b, (*at)++ - config_key_count, setting))
			return true;
	if ((*at)++ > n ||
	    memcmp(a->queries, b->queries, sizeof a->queries) == 0)
		return false;
	snprintf(setting, CONFIG_SETTING_MAX, "queries.*");
	return true;
}

bool config_next_chosen(const struct config *c, size_t *at,
			char setting[CONFIG_SETTING_MAX])
{
	struct config *defaults = malloc(sizeof *defaults);
	bool found = false;

	while (defaults != NULL && !found && *at < config_key_count) {
		const struct config_key *k = &config_keys[(*at)++];

		found = config_value_read(k, defaults, k->preset) == ERR_OK &&
			!same_value(k, c, defaults);
		if (found)
			snprintf(setting, CONFIG_SETTING_MAX, "%s.%s",
				 k->section, k->name);
	}
	free(defaults);
	return found;
}

void config_print_value(const struct config *c, const char *setting,
			struct buf *out)
{
	int n = (int)strcspn(setting, ".");
	char section[CONFIG_SETTING_MAX];

	snprintf(section, sizeof section, "%.*s", n, setting);
	config_value_print(config_key_find(section, setting + n + 1), c, out);
}

static void keep_seed(struct config *c, const struct config *from,
		      const char *name)
{
	size_t old = config_seed_find(from, name);
	size_t i = config_seed_find(c, name);

	if (old < from->seed_count && i < CONFIG_SEEDS_MAX) {
		c->seeds[i] = from->seeds[old];
		c->seed_count += i == c->seed_count;
	} else if (old == from->seed_count && i < c->seed_count) {
		c->seed_count--;
		memmove(&c->seeds[i], &c->seeds[i + 1],
			(c->seed_count - i) * sizeof c->seeds[0]);
	}
}

void config_keep(struct config *c, const struct config *from,
		 const char *setting)
{
	const char *dot = strchr(setting, '.');
	char section[CONFIG_SETTING_MAX];
	const struct config_key *k;

	if (dot == NULL)
		return;
	snprintf(section, sizeof section, "%.*s", (int)(dot - setting),
		 setting);
	k = config_key_find(section, dot + 1);
	if (k != NULL)
		memcpy((char *)c + k->offset, (const char *)from + k->offset,
		       k->size);
	else if (strcmp(section, CONFIG_SEEDS_SECTION) == 0)
		keep_seed(c, from, dot + 1);
}
