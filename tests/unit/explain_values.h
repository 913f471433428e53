/* Quotes an initializer from the source, with the names of its fields. */
#ifndef EXPLAIN_VALUES_H
#define EXPLAIN_VALUES_H

#include "source_names.h"

/* Prints the initializer at `at` to stderr, a line for each field. */
void explain_values(const char *text, const char *at, struct declared type);

/* Returns the text that the initializer gives to a field, or NULL. */
const char *explain_find_value(const char *text, const char *at,
			       struct declared type, const char *field);

#endif
