/* Where an installed program has its files. Each function looks at envp, which
 * may be NULL, and takes only absolute paths from it. Any thread. */
#ifndef IO_PLACES_H
#define IO_PLACES_H

#include <stdbool.h>
#include <stddef.h>

/* The path in a variable ("NAME="), up to the first colon: a service manager
 * may name several. False: there is none, or it is too long. */
bool places_variable(char *const *envp, const char *name, char *out,
		     size_t size);
/* $XDG_CONFIG_HOME/seedpeer/config.ini, usually below ~/.config: what `make
 * install` writes for who may not write to /etc. False: there is no home. */
bool places_config(char *const *envp, char *out, size_t size);
/* For logs and sockets: $STATE_DIRECTORY of a service, else
 * $XDG_STATE_HOME/seedpeer, usually below ~/.local/state, else
 * /var/lib/seedpeer. */
void places_state(char *const *envp, char *out, size_t size);
/* Is that file in the current directory? */
bool places_is_here(const char *file);
/* Returns whether the path, which may be NULL, leads to the system's file. */
bool places_is_system(const char *path);

#endif
