/* Lists of texts, and JSON without a backslash at every quote. */
#ifndef TEXTS_H
#define TEXTS_H

#include "test.h"

/* Removes and returns the next text of a list like "a|b|c", or NULL after the
 * last. The result is valid until the next call. */
static inline char *next_text(const char **list)
{
	static char text[512];
	size_t n;

	if (*list == NULL)
		return NULL;
	n = strcspn(*list, "|");
	assert_compare(n, <, sizeof text);
	memcpy(text, *list, n);
	text[n] = '\0';
	*list = (*list)[n] == '|' ? *list + n + 1 : NULL;
	return text;
}

/* Returns the text with a " for every '. It stays valid for three more
 * calls. */
static inline const char *json(const char *text)
{
	static char texts[4][1024];
	static unsigned calls;
	char *out = texts[calls++ % COUNT_OF(texts)];
	size_t n = strlen(text);

	assert_compare(n, <, sizeof texts[0]);
	for (size_t i = 0; i <= n; i++)
		out[i] = text[i] == '\'' ? '"' : text[i];
	return out;
}

/* Removes the lines that begin with a #. */
static inline void without_comments(char *text)
{
	char *to = text;

	for (char *line = text, *next; *line != '\0'; line = next) {
		next = line + strcspn(line, "\n");
		next += *next != '\0';
		if (line[0] == '#')
			continue;
		memmove(to, line, (size_t)(next - line));
		to += next - line;
	}
	*to = '\0';
}

#endif
