/* The program's log function, and how calls to it end. */
#ifndef LIBRARY_LOG_FUNCTION_H
#define LIBRARY_LOG_FUNCTION_H

#include "library/handle.h"

void log_function_set(seedpeer *p, log_taker *take, void *ctx);
/* Passes a line to the handle's function, unless the handle is muted. */
void log_function_call(void *handle, int level, const char *line);
/* Prevents further calls. Returns whether one is still in progress. */
bool log_function_mute(seedpeer *p);
/* Does the same for all handles with this function, even those being freed. */
bool log_function_mute_all(log_taker *take);
/* Unregisters a handle whose log thread has ended. */
void log_function_remove(seedpeer *p);

#endif
