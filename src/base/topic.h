/* Topics of messages: words with dots between them, as cache.users. In a
 * pattern the word * stands for one word, and > at the end for one or more. A
 * filter is patterns with blanks between them. In a pattern for the keys of
 * values, > may also end a word: app/> matches all that begin with app/. Pure.
 */
#ifndef BASE_TOPIC_H
#define BASE_TOPIC_H

#include "base/err.h"

#define TOPIC_MAX 255
#define TOPIC_FILTER_MAX 1024 /* with its NUL */
#define TOPIC_FILTER_NONE " " /* has no pattern, so nothing passes */

/* These return NULL, or the reason for a refusal in static storage. */
const char *topic_fault(const char *text, size_t n);
const char *topic_key_fault(const char *key, size_t n); /* of a value */
const char *topic_filter_fault(const char *filter);
const char *topic_filter_add(char filter[TOPIC_FILTER_MAX],
			     const char *pattern);
/* The same for patterns of keys. */
const char *topic_key_filter_fault(const char *filter);
const char *topic_key_filter_add(char filter[TOPIC_FILTER_MAX],
				 const char *pattern);

/* Returns whether they have the same patterns, in any order. */
bool topic_filters_equal(const char *a, const char *b);
/* A warning for a valid filter that looks like a mistake, or NULL. */
const char *topic_filter_warning(const char *filter);

/* An empty filter passes everything. A message without a topic (n is 0) passes
 * no other. */
bool topic_passes(const char *filter, const char *topic, size_t n);
/* Returns whether each pattern of the filter shares a possible key with one of
 * the patterns in `others`. */
bool topic_filter_overlaps(const char *filter, const char *others);

/* The key of a file begins with this, and so does each pattern that matches
 * one. Releases before 0.6.0 refuse the ~, so their programs meet no file. */
#define FILE_PREFIX "file~"
/* Returns the length of that prefix if the text has it, and otherwise 0. */
size_t topic_file_prefix(const char *text, size_t n);
/* Checks a filter that has only patterns of files, or is "none". */
const char *topic_file_filter_fault(const char *filter);

#endif
