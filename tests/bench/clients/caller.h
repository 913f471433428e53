/* The interface between calls.c and a messaging library. Failures exit. */
#ifndef BENCH_CALLER_H
#define BENCH_CALLER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

void caller_open(const char *setting);
/* Answers each query with its own data, and does not return. */
void caller_serve(void);
/* Returns whether the answer has come, and equals the data. */
bool caller_query(const void *data, size_t size);
/* Waits for the acknowledgement, which must not report a duplicate. */
void caller_publish(uint64_t number, const void *data, size_t size);

#endif
