/* Finds the names of fields and of enum constants in the `text` that
 * source_read returned. All pointers lead into it, so a name ends with its
 * word, and has no terminator. In doubt, these functions find nothing. */
#ifndef SOURCE_NAMES_H
#define SOURCE_NAMES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FIELDS_MAX 64

/* A variable, or a field of a struct. */
struct declared {
	const char *name; /* NULL for an anonymous member */
	const char *body; /* what follows the "{" of its struct type, or NULL */
	int dimensions;   /* 0 unless it is an array */
	const char *comment; /* the one behind it, or NULL */
};

/* Describes the first variable of a declaration, whose name is at `name`. */
struct declared source_variable(const char *text, const char *name);

/* Lists the fields of a struct, and returns their number. */
size_t source_fields(const char *text, const char *body,
		     struct declared fields[FIELDS_MAX]);

/* Is the word a macro that stands for several values, or for a named one? */
bool source_is_list_macro(const char *text, const char *word);

/* Returns the constant with this value in the enum that has `sibling`, or NULL.
 */
const char *source_enum_name(const char *text, const char *sibling,
			     uintmax_t value);

#endif
