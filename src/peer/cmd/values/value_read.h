/* The commands that read values and files: get, download, values and files. */
#ifndef PEER_CMD_VALUE_READ_H
#define PEER_CMD_VALUE_READ_H

#include "io/settings/options.h"

/* Each command returns the exit status of the process. */
int command_get(struct options *o);
int command_download(struct options *o);
int command_values(struct options *o);
int command_files(struct options *o);

#endif
