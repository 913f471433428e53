/* Compares a misspelled word with a name. */
#ifndef CONFIG_NEAR_H
#define CONFIG_NEAR_H

#include <stddef.h>

/* Returns the number of edits between them, or SIZE_MAX if those are too many
 * for a typing mistake. Only letters and digits count, in either case. */
size_t near_edits(const char *typed, const char *name);

#endif
