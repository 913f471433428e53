/* The tasks that write and delete values and files. */
#ifndef PEER_CMD_VALUE_WRITE_H
#define PEER_CMD_VALUE_WRITE_H

#include "io/settings/options.h"

/* Each returns the exit status. */
int command_put(struct options *o);
int command_upload(struct options *o);
int command_delete(struct options *o);

#endif
