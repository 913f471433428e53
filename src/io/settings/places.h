/* The default paths of an installed program. Each function reads envp, which
 * may be NULL, and takes only absolute paths from it. Any thread. */
#ifndef IO_PLACES_H
#define IO_PLACES_H

#include <stdbool.h>
#include <stddef.h>

/* Copies the path in a variable ("NAME="), up to the first colon, because a
 * service manager may list several. False if there is none, or it is too
 * long. */
bool places_variable(char *const *envp, const char *name, char *out,
		     size_t size);
/* Gives $XDG_CONFIG_HOME/seedpeer/config.ini, usually below ~/.config, which
 * `make install` writes for a user who cannot write to /etc. Returns false if
 * there is no home directory. */
bool places_config(char *const *envp, char *out, size_t size);
/* For logs and sockets: $STATE_DIRECTORY of a service, else
 * $XDG_STATE_HOME/seedpeer, usually below ~/.local/state, else
 * /var/lib/seedpeer. */
void places_state(char *const *envp, char *out, size_t size);
/* Returns whether that file is in the current directory. */
bool places_is_here(const char *file);
/* Returns whether the path, which may be NULL, leads to the system's file. */
bool places_is_system(const char *path);

#endif
