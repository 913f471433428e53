/* The daemon's commands about the holders of names (R33). They are for other
 * programs, and always answer with JSON. Their `ctx` is a struct peer. */
#ifndef PEER_HOLDER_COMMANDS_H
#define PEER_HOLDER_COMMANDS_H

#include "io/admin/prompt.h"

/* Returns the table `others` with these commands added. It is static. */
const struct prompt_command *
holder_commands_after(const struct prompt_command *others);

#endif
