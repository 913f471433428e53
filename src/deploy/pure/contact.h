/* Compares two answers of `agent --probe`, which prints the daemon's `reach`. */
#ifndef DEPLOY_CONTACT_H
#define DEPLOY_CONTACT_H

#include "deploy/pure/text.h"

#define CONTACT_SEED "{\"seed\":true}" /* all that a 0.6.0 daemon can prove */

/* Returns whether any kind of connection works. */
bool contact_exists(const char *answer);
/* Checks that no kind of connection has stopped working. */
bool contact_kept(const char *before, const char *after);

#endif
