/* The interface between values.c and a key-value library. Failures exit. */
#ifndef BENCH_STORE_H
#define BENCH_STORE_H

#include <stddef.h>

typedef void value_callback(const void *data, size_t size);

/* Connects for puts and gets. A setting is specific to the library. */
void store_open(const char *setting);
/* Returns once the write is acknowledged. */
void store_put(const char *key, const void *data, size_t size);
void store_get(const char *key, value_callback *take);
/* Reads the values of all keys that begin with `parent` and a dot. */
void store_list(const char *parent, value_callback *take);
/* Follows a key on a connection of its own, and never returns. */
void store_follow(const char *setting, const char *key, value_callback *take);

#endif
