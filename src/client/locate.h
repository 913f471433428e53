/* Finds a trusted local daemon of the configured network, without waiting for
 * one to start. */
#ifndef CLIENT_LOCATE_H
#define CLIENT_LOCATE_H

#include "io/settings/options.h"

/* Returns the path of its control socket, which the caller frees, or NULL with
 * the reason in *why. */
char *locate_control_socket(const struct options *o, struct buf *why);

#endif
