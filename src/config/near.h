/* Compares a misspelled word with a name. */
#ifndef CONFIG_NEAR_H
#define CONFIG_NEAR_H

#include <stddef.h>

/* Returns the edit distance between `typed` and `name`, or SIZE_MAX if it is
 * too large for a typo. Ignores case, and everything except letters and
 * digits. */
size_t near_edit_distance(const char *typed, const char *name);

#endif
