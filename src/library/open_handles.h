/* The handles that this process has started and not freed. */
#ifndef LIBRARY_OPEN_HANDLES_H
#define LIBRARY_OPEN_HANDLES_H

#include "library/handle.h"

void open_handles_add(seedpeer *p);
void open_handles_remove(seedpeer *p); /* fine if it was never added */
/* The list, linked by next_open, does not change during the visit. */
void open_handles_visit(void (*visit)(seedpeer *first));

#endif
