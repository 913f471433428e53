/* peer post: queues posts for one machine, through the local daemon. */
#ifndef PEER_POST_H
#define PEER_POST_H

#include "io/settings/options.h"

int command_post(const struct options *o);

#endif
