/* Converts the daemon's answers to calls into the structs of seedpeer.h. Pure.
 * These return false for a malformed answer, or when out of memory. */
#ifndef LIBRARY_RESULTS_H
#define LIBRARY_RESULTS_H

#include "base/buf.h"

#include <seedpeer.h>

bool results_read_sent(const char *json, struct seedpeer_sent *sent);
bool results_read_number(const char *json, uint64_t *number);
/* Passes on the members; `take` may be NULL. It changes the text. */
bool results_read_members(char *json, seedpeer_result_taker *take, void *ctx,
			  bool *ok, struct buf *summary);

#endif
