/* Text as people type and save it -> the text they mean.
 *
 * Word processors, phones and web pages put blanks in that are no blanks, and
 * quotes that quote nothing; they are not seen, and would make another path or
 * another command of it. Pure.
 */
#ifndef BASE_TYPED_H
#define BASE_TYPED_H

#include "base/buf.h"

/* Bytes of the blank that the n bytes at p begin with: of any kind or width, a
 * line end or a byte order mark. 0: something else is there. */
size_t typed_blank(const char *p, size_t n);
/* Takes blanks off both ends. */
void typed_trim(const char **p, size_t *n);

/* Overwrites with spaces the byte order marks and other blanks beyond ASCII
 * that begin a line. Returns whether there was one. */
bool typed_unmark(char *text, size_t n);
/* Returns whether a text is UTF-16, with or without a byte order mark. */
bool typed_is_utf16(const char *p, size_t n);
#define TYPED_UTF16 "is UTF-16: save it as UTF-8"
/* Returns that, or the same about a mark, for a text that is taken byte for
 * byte. NULL: it has neither fault. */
const char *typed_encoding_fault(const char *p, size_t n);

/* Returns the ASCII equivalent of the quote at p, and its size in *bytes.
 * Returns NUL if there is no quote. */
char typed_quote(const char *p, size_t n, size_t *bytes);
/* Do they begin with a dash that only looks like a '-'? Word processors make
 * one of the two in front of an option. */
bool typed_dash(const char *p, size_t n);

/* A value without the blanks and the pair of quotes around it, and without a
 * comment behind it: that begins with a ';' behind a blank, or with a '#'
 * between two. */
void typed_value(const char *text, struct buf *out);
/* The same for a command (command_split), whose quotes are part of it: plain
 * ones come out, and what stands between them is no comment. Returns what a
 * shell would do with it and we do not, as a sentence; NULL: nothing. */
const char *typed_command(const char *text, struct buf *out);

/* A command as a configuration holds it -> the words of an argv, without a
 * shell.
 *
 * Blanks separate words. Between single quotes everything is kept as it is;
 * between double quotes a backslash takes the quote or backslash behind it as
 * it is, elsewhere any character. $, *, | and > mean nothing here. Pure.
 */
/* with its NUL; what is longer belongs in a script */
#define COMMAND_MAX 1024
#define COMMAND_WORDS_MAX (COMMAND_MAX / 2) /* a blank behind each */

struct command {
	char *argv[COMMAND_WORDS_MAX + 1]; /* into text; NULL behind the last */
	size_t argc;                       /* at least 1 */
	char text[COMMAND_MAX];
};

/* ERR_SYNTAX: a quote without its other half, a backslash before nothing, or
 * no program; ERR_TOO_LONG. Then c holds nothing of use. */
enum err MUST_CHECK command_split(const char *text, struct command *c);

#endif
