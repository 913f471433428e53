/* Reads fields from the JSON that a daemon answers to a command such as
 * `status`. The text may have several objects, and warnings between them; the
 * first object with the field counts. Pure; any thread. */
#ifndef WIRE_ANSWER_H
#define WIRE_ANSWER_H

#include "base/err.h"

struct answer_field {
	bool found;
	/* The field's value if it is a positive number, else 0. */
	uint64_t number;
	/* The field's value as text: a string, "true", "false", or an object's
	 * keys separated by spaces. Longer text is truncated. */
	char s[1024];
};

struct answer_field answer_field(const char *text, const char *name);
/* Returns whether the JSON text has the field `name` with the given value. */
bool answer_is(const char *text, const char *name, const char *value);
/* Returns whether the whole text is exactly one JSON object. */
bool answer_is_one_object(const char *text);

#endif
