/* Suggests the intended key, section or variable for a misspelled one. */
#include "config/near.h"

#include "base/ascii.h"
#include "config/table.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define NAME_MAX_BYTES 64
#define PREFIX "seedpeer"

/* Keeps only letters and digits, in lower case: SEEDPEER__LOG_LEVEL becomes
 * seedpeerloglevel. A truncated text is too long to match any name. */
static void squash(const char *text, char out[NAME_MAX_BYTES])
{
	size_t n = 0;

	for (; *text != '\0' && n + 1 < NAME_MAX_BYTES; text++) {
		char c = ascii_lower(*text);

		if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'))
			out[n++] = c;
	}
	out[n] = '\0';
}

/* Returns the Levenshtein distance. */
static size_t distance(const char *a, const char *b)
{
	size_t row[NAME_MAX_BYTES], n = strlen(b);

	for (size_t k = 0; k <= n; k++)
		row[k] = k;
	for (size_t i = 0; a[i] != '\0'; i++) {
		size_t corner = row[0];

		row[0] = i + 1;
		for (size_t k = 0; k < n; k++) {
			size_t least = corner + (a[i] != b[k]);

			corner = row[k + 1];
			row[k + 1] = MIN(least, MIN(row[k], corner) + 1);
		}
	}
	return row[n];
}

size_t near_edits(const char *typed, const char *name)
{
	char a[NAME_MAX_BYTES] = "", b[NAME_MAX_BYTES] = "";
	size_t edits, i = 0;

	squash(typed, a);
	squash(name, b);
	while (a[i] != '\0' && a[i] == b[i])
		i++;
	if (a[i] != '\0' && b[i] != '\0' && a[i] == b[i + 1] &&
	    a[i + 1] == b[i] && strcmp(a + i + 2, b + i + 2) == 0)
		return 1; /* two letters are swapped */
	edits = distance(a, b);
	return edits <= (strlen(b) >= 7 ? 2U : 1U) ? edits : SIZE_MAX;
}

/* Allows one edit for every five of the name's `own` letters, two at most. */
static bool is_near(const char *typed, const char *name, size_t own)
{
	size_t allowed = own >= 10 ? 2 : own >= 5 ? 1 : 0;

	return distance(typed, name) <= allowed;
}

/* Finds a key by its exact name, without or with the section, or else by a
 * near match of section and name. */
static const struct config_key *find(const char *prefix, const char *typed)
{
	char name[NAME_MAX_BYTES], whole[2 * NAME_MAX_BYTES];

	for (int pass = 0; pass < 3; pass++)
		for (size_t i = 0; i < config_key_count; i++) {
			const struct config_key *k = &config_keys[i];

			snprintf(whole, sizeof whole, "%s%s%s", prefix,
				 pass == 0 ? "" : k->section, k->name);
			squash(whole, name);
			if (pass < 2 ? strcmp(typed, name) == 0
				     : is_near(typed, name,
					       strlen(name) - strlen(prefix)))
				return k;
		}
	return NULL;
}

const struct config_key *config_key_near(const char *section, const char *name)
{
	char whole[2 * NAME_MAX_BYTES], typed[NAME_MAX_BYTES];
	const struct config_key *k;

	snprintf(whole, sizeof whole, "%.60s%.60s", section, name);
	squash(whole, typed);
	k = find("", typed);
	if (k != NULL)
		return k;
	squash(name, typed);
	return find("", typed);
}

bool config_find_near(const char *name, char setting[CONFIG_SETTING_MAX])
{
	const struct config_key *k = config_key_near("", name);

	if (k != NULL)
		snprintf(setting, CONFIG_SETTING_MAX, "%s.%s", k->section,
			 k->name);
	return k != NULL;
}

const struct config_key *config_key_near_variable(const char *variable)
{
	char typed[NAME_MAX_BYTES];

	if (ascii_ncasecmp(variable, PREFIX, 4) != 0)
		return NULL;
	squash(variable, typed);
	return find(PREFIX, typed);
}

const char *config_section_near(const char *name)
{
	char typed[NAME_MAX_BYTES];

	squash(name, typed);
	for (size_t i = 0; i < config_section_count; i++)
		if (distance(typed, config_sections[i].name) <= 1)
			return config_sections[i].name;
	return NULL;
}
