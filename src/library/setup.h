/* The calls before seedpeer_start, and the options that come of them. */
#ifndef LIBRARY_SETUP_H
#define LIBRARY_SETUP_H

#include "library/handle.h"

void setup_init(struct setup *s);
void setup_free(struct setup *s);
/* Reads the file and the environment, and lays the settings over them. 0 or a
 * failure. *warnings gets what is doubtful in the file. */
int setup_read(seedpeer *p, struct buf *warnings);

#endif
