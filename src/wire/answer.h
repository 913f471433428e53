/* Reads fields from the JSON that a daemon answers to a command such as
 * `status`. The text may have several objects, and warnings between them; the
 * first object with the field counts. Pure; any thread. */
#ifndef WIRE_ANSWER_H
#define WIRE_ANSWER_H

#include "base/err.h"

struct answer_field {
	bool found;
	uint64_t number; /* 0 unless it is a positive number */
	/* A string, "true", "false", or the keys of an object with spaces
	 * between them. It is cut if it is too long. */
	char s[1024];
};

struct answer_field answer_field(const char *text, const char *name);
/* Returns whether the field is there, and its `s` is that value. */
bool answer_is(const char *text, const char *name, const char *value);
bool answer_is_one_object(const char *text); /* and nothing else */

#endif
