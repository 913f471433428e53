/* A peer's name and tags as one text: "web-1 role=web,zone=b". Without tags the
 * blank is left out; without a name the text begins with the blank.
 *
 * A valid text needs no escapes in JSON, on a terminal or in a log. Pure.
 */
#ifndef BASE_ABOUT_H
#define BASE_ABOUT_H

#include "base/buf.h"

/* The longest name and the longest list of tags, in bytes without the NUL. */
#define ABOUT_NAME_MAX 63
#define ABOUT_TAGS_MAX 96
#define ABOUT_MAX (ABOUT_NAME_MAX + 1 + ABOUT_TAGS_MAX)

struct about {
	char name[ABOUT_NAME_MAX + 1];
	char tags[ABOUT_TAGS_MAX + 1];
};

/* The two *_fault functions return why the text is refused, or NULL. An empty
 * text is valid. */
const char *about_name_fault(const char *name);
const char *about_tags_fault(const char *tags);
bool about_is_valid(const char *text);

void about_join(const struct about *a, char out[ABOUT_MAX + 1]);
/* Splits a text that about_is_valid accepts into its name and its tags. */
struct about about_split(const char *text);
/* Compares the names in two "NAME TAGS" texts like strcmp, ignoring the
 * tags. */
int about_compare_names(const char *a, const char *b);
void about_tags_json(const char *tags, struct buf *out);

#endif
