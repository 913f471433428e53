/* In libseedpeer this code is a guest in another program's process. It then
 * leaves alone what belongs to that program: stderr, signals, core files, the
 * heap and systemd's watchdog. Any thread. */
#ifndef IO_GUEST_H
#define IO_GUEST_H

#include <stdbool.h>

void guest_begin(void); /* for the rest of the process's life */
bool is_guest(void);

#endif
