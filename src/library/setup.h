/* Collects the options that a program sets before seedpeer_start, and builds
 * the handle's configuration from them. */
#ifndef LIBRARY_SETUP_H
#define LIBRARY_SETUP_H

#include "library/handle.h"

void setup_init(struct setup *s);
void setup_free(struct setup *s);
/* Reads the configuration file and the environment, and applies the program's
 * settings on top. Returns 0 or -errno. *warnings gets the file's warnings. */
int setup_read(seedpeer *p, struct buf *warnings);

#endif
