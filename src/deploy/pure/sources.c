#include "deploy/pure/sources.h"

#include "deploy/pure/text.h"

/* Returns the length of the first line with its newline, or 0 if the text has
 * no whole line. */
static size_t line_length(const char *text)
{
	const char *end = text != nullptr ? strchr(text, '\n') : nullptr;

	return end != nullptr ? (size_t)(end + 1 - text) : 0;
}

/* Returns what follows the version in a line, or NULL for another version. */
static const char *name_in_line(const char *line, const char *version)
{
	return text_skip(&line, version) && text_skip(&line, " ") ? line
								  : nullptr;
}

struct sources sources_add(const char *old, const char *version,
			   const char *name)
{
	struct source_name safe;
	struct sources all = {};
	size_t used;

	text_escape(safe.s, sizeof safe.s, name, strlen(name));
	FORMAT(all.text, "%s %s\n", version, safe.s);
	used = strlen(all.text);
	for (size_t n; (n = line_length(old)) > 0; old += n) {
		if (name_in_line(old, version) != nullptr)
			continue;
		if (n > SOURCES_MAX - used)
			break;
		memcpy(all.text + used, old, n);
		used += n;
	}
	return all;
}

struct source_name sources_find(const char *lines, const char *version)
{
	struct source_name found = {};

	for (size_t n; (n = line_length(lines)) > 0; lines += n) {
		const char *name = name_in_line(lines, version);

		if (name != nullptr) {
			text_escape(found.s, sizeof found.s, name,
				    strcspn(name, "\n"));
			break;
		}
	}
	return found;
}
