/* Bounded strings and error messages. A function of this program that fails
 * returns false, and leaves the reason in error_text(). Main thread only. */
#ifndef DEPLOY_TEXT_H
#define DEPLOY_TEXT_H

#include "base/buf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ERROR_MAX 1536

/* Formats into an array. Returns false if the text was truncated. */
#define FORMAT(array, ...) text_format(array, sizeof(array), __VA_ARGS__)
bool text_format(char *out, size_t size, const char *format, ...)
	PRINTF_LIKE(3, 4);
/* Copies n bytes, and escapes those that are unsafe on a terminal. */
void text_escape(char *out, size_t size, const char *bytes, size_t n);
/* If *text begins with `prefix`, advances *text past it and returns true. */
bool text_skip(const char **text, const char *prefix);
/* Reads a decimal number without leading zeros, and advances *text. */
bool text_number(const char **text, uint64_t max, uint64_t *number);
/* Copies the word up to the next space or newline, and advances *text. Fails if
 * the word is empty or does not fit. */
#define TEXT_WORD(text, array) text_word(text, array, sizeof(array))
bool text_word(const char **text, char *out, size_t size);
/* Returns whether the n bytes at `item` are an element of the list, which ends
 * at a newline or NUL. */
bool text_list_contains(const char *list, char separator, const char *item,
			size_t n);
/* Returns where the first group of an extended regular expression ends, or -1
 * without a match. */
int text_match(const char *pattern, const char *text);

/* Sets the message for error_text(), and evaluates to false. Unsafe bytes are
 * escaped, and errno is preserved. An argument may be error_text() itself. */
#define FAIL(...) (error_set(__VA_ARGS__), false)
void error_set(const char *format, ...) PRINTF_LIKE(1, 2);
const char *error_text(void);
/* Prints a formatted line on stderr. This overwrites error_text(). */
#define SAY(...)                 \
	(error_set(__VA_ARGS__), \
	 (void)fprintf(stderr, "deploy: %s\n", error_text()))

/* Returns the memory, or aborts if it is NULL. The agent then recovers as after
 * any crash. */
void *allocated(void *memory);

#endif
