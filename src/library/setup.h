/* The calls before seedpeer_start, and the options that result from them. */
#ifndef LIBRARY_SETUP_H
#define LIBRARY_SETUP_H

#include "library/handle.h"

void setup_init(struct setup *s);
void setup_free(struct setup *s);
/* Reads the file and the environment, and applies the settings on top. Returns
 * 0 or a failure. *warnings gets the warnings about the file. */
int setup_read(seedpeer *p, struct buf *warnings);

#endif
