/* The names under which the programs are installed, for messages that tell the
 * user to run one. A package that renames them defines COMMAND_PREFIX. */
#ifndef BASE_COMMANDS_H
#define BASE_COMMANDS_H

#ifndef COMMAND_PREFIX
#define COMMAND_PREFIX ""
#endif

#define PEER_COMMAND COMMAND_PREFIX "peer"
#define SEED_COMMAND COMMAND_PREFIX "seed"

#endif
