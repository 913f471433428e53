/* Reads and scans the project's C source, so that a failure can quote it. This
 * is no parser: it relies on the layout that clang-format gives.
 *
 * A test may have made malloc fail, or may stand in for read and open. So the
 * explanations use only static memory and stdio, which --wrap does not reach.
 */
#ifndef SOURCE_TEXT_H
#define SOURCE_TEXT_H

#include <stdbool.h>
#include <stddef.h>

/* Returns the file's text, followed by that of the project's headers that it
 * includes, directly or not. Valid until the next call; "" if unreadable. */
const char *source_read(const char *file);

const char *source_find_line(const char *text, long line);
int source_line_of(const char *text, const char *at);

/* Returns the start of the top-level definition around `at`, with its comment.
 */
const char *source_find_definition(const char *text, const char *at);

/* Steps over one character, or over a whole comment or literal. */
const char *source_step(const char *at);

/* Returns the first of the characters `ends` outside of nested brackets. */
const char *source_find_outside(const char *at, const char *ends);

const char *source_skip_space(const char *at);
const char *source_skip_comments(const char *at); /* and space */
bool source_is_comment(const char *at);

/* Returns the comment behind the separator at `at` on its line, or NULL. */
const char *source_comment_behind(const char *at);

/* Returns the length of the name or number at `at`. */
size_t source_word_size(const char *at);
bool source_is_same_word(const char *a, const char *b);

/* Prints the text to stderr without its line breaks, and cuts a long one. */
void source_quote(const char *at, const char *end);

#endif
