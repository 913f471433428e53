/* The commands that change values and files: put, upload and delete. */
#ifndef PEER_CMD_VALUE_WRITE_H
#define PEER_CMD_VALUE_WRITE_H

#include "io/settings/options.h"

/* Each command returns the exit status of the process. */
int command_put(struct options *o);
int command_upload(struct options *o);
int command_delete(struct options *o);

#endif
