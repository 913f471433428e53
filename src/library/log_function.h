/* Calls the log callback that the program set with seedpeer_log, and mutes it
 * when calling it is no longer safe. */
#ifndef LIBRARY_LOG_FUNCTION_H
#define LIBRARY_LOG_FUNCTION_H

#include "library/handle.h"

void log_function_set(seedpeer *p, log_taker *take, void *ctx);
/* Passes a line to the handle's log callback, unless the callback is muted. */
void log_function_call(void *handle, int level, const char *line);
/* Prevents further calls of the log callback. Returns whether a call is still
 * in progress. */
bool log_function_mute(seedpeer *p);
/* Mutes the callback `take` in all handles, even those being freed. Returns
 * whether a call of it is still in progress. */
bool log_function_mute_all(log_taker *take);
/* Unregisters a handle whose log thread has ended. */
void log_function_remove(seedpeer *p);

#endif
