/* Parses the daemon's JSON answers to RPCs into the structs of seedpeer.h,
 * without I/O. The functions return false for a malformed answer, or when out
 * of memory. */
#ifndef LIBRARY_RESULTS_H
#define LIBRARY_RESULTS_H

#include "base/buf.h"

#include <seedpeer.h>

bool results_read_sent(const char *json, struct seedpeer_sent *sent);
bool results_read_number(const char *json, uint64_t *number);
/* Reads the overall outcome into *ok and *summary, and passes each member's
 * result to `take`, which may be NULL. Modifies `json` in place. */
bool results_read_members(char *json, seedpeer_result_taker *take, void *ctx,
			  bool *ok, struct buf *summary);

#endif
