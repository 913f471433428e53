/* Compares two answers of `agent --probe`, which prints the daemon's `reach`.
 */
#ifndef DEPLOY_CONTACT_H
#define DEPLOY_CONTACT_H

#include "deploy/pure/text.h"

#define CONTACT_SEED "{\"seed\":true}" /* all that a 0.6.0 daemon can prove */

/* Returns whether any kind of connection works. */
bool contact_exists(const char *answer);
/* Checks that no kind of connection has stopped working. With `may_relay`,
 * calls may come through a seed instead, unless a local seed's port is in
 * doubt. */
bool contact_kept(const char *before, const char *after, bool may_relay);
/* Returns whether the machine's own connections have stopped working, as when
 * its line or its name server is down. */
bool contact_is_down(const char *before, const char *after);
/* Returns whether only the peer's port has closed, so that the relay can help.
 */
bool contact_needs_relay(const char *before, const char *after);

#endif
