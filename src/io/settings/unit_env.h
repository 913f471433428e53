/* Parses the environment file of a systemd service, for --check and
 * --doctor. */
#ifndef IO_SETTINGS_UNIT_ENV_H
#define IO_SETTINGS_UNIT_ENV_H

#include "base/buf.h"

/* Turns the text of an EnvironmentFile= into an envp array, and appends the
 * variables of `others`, which take precedence. Modifies `text`, and points
 * into it. The caller frees the array. Returns NULL when out of memory. */
char **unit_env_parse(char *text, char *const *others);
/* Returns whether a variable's name has stray text before SEEDPEER_, such as
 * "export ", which makes systemd ignore it. */
bool unit_env_has_malformed_name(char *const *envp);

#endif
