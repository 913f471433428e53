/* The tasks that read values and files. */
#ifndef PEER_CMD_VALUE_READ_H
#define PEER_CMD_VALUE_READ_H

#include "io/settings/options.h"

/* Each returns the exit status. */
int command_get(struct options *o);
int command_download(struct options *o);
int command_values(struct options *o);
int command_files(struct options *o);

#endif
