/* The variables that systemd gives a service, for --check and --doctor. */
#ifndef IO_SETTINGS_UNIT_ENV_H
#define IO_SETTINGS_UNIT_ENV_H

#include "base/buf.h"

/* Turns the text of an EnvironmentFile= into an environment, in which those of
 * `others` take precedence. Changes the text, and points into it. The caller
 * frees the array. Returns NULL when out of memory. */
char **unit_env_parse(char *text, char *const *others);
/* Returns whether a name has SEEDPEER_ in it, but not at its beginning. */
bool unit_env_has_stray(char *const *envp);

#endif
