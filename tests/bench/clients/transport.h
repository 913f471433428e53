/* The interface between client.c and a messaging library. Failures exit. */
#ifndef BENCH_TRANSPORT_H
#define BENCH_TRANSPORT_H

#include <stddef.h>

typedef void receiver(const void *data, size_t size);

/* Passes the messages of `topic`, if any, to `receive`, one at a time, on
 * another thread. The settings are specific to the library and end with NULL.
 */
void transport_open(char **settings, const char *topic, receiver *receive);
void transport_send(const char *topic, const void *data, size_t size);
/* Writes out messages that the library would hold back for a timer. */
void transport_end_burst(void);
/* Waits for acknowledgements, if the library has them. */
void transport_flush(void);

#endif
