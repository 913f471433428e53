/* Checks for the tables of deploy's decisions. A failure says in words what was
 * asked, what was expected, and what was found. */
#ifndef DEPLOY_ROWS_H
#define DEPLOY_ROWS_H

#include "test.h"

/* The rows of a table leave out what they do not need. */
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

static inline const char *or_empty(const char *text)
{
	return text != NULL ? text : "";
}

static inline void expect_answer(const char *question, bool found,
				 bool expected)
{
	if (found != expected)
		fail_msg("%s expected %s, found %s", question,
			 expected ? "yes" : "no", found ? "yes" : "no");
}

static inline void expect_text(const char *what, const char *found,
			       const char *expected)
{
	if (strcmp(found, expected) != 0)
		fail_msg("%s: expected \"%s\", found \"%s\"", what, expected,
			 found);
}

static inline void expect_start(const char *what, const char *found,
				const char *start)
{
	if (strncmp(found, start, strlen(start)) != 0)
		fail_msg("%s: expected \"%s...\", found \"%s\"", what, start,
			 found);
}

/* Without a `part`, the text must be empty. */
static inline void expect_part(const char *what, const char *found,
			       const char *part)
{
	if (part == NULL)
		expect_text(what, found, "");
	else if (strstr(found, part) == NULL)
		fail_msg("%s: expected \"...%s...\", found \"%s\"", what, part,
			 found);
}

#endif
