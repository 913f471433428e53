/* Finds the machine and the key pattern that use most of a daemon's storage,
 * for `doctor`. It scans all items. Call it from any thread that holds no
 * lock. */
#ifndef VALUES_LARGEST_H
#define VALUES_LARGEST_H

#include "engine/member/member.h"

/* Appends a text such as "99% is from a, 98% matches 'log.>'", with only the
 * shares above half. Returns false unless `kind` is "values", "deletions",
 * "files" or "messages". */
bool largest_describe(const struct member *me, struct plain_text kind,
		      struct buf *out);

#endif
