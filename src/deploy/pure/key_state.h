/* Decides from the seeds' answers whether this machine's network key is
 * current, for `deploy refresh`. */
#ifndef DEPLOY_KEY_STATE_H
#define DEPLOY_KEY_STATE_H

#include "base/err.h"

enum network_key_state { KEY_CURRENT, KEY_REFUSED, KEY_UNCONFIRMED };

/* Returns the key's state, given how many seeds have accepted and refused it.
 * The majority decides, because an excluded seed keeps the old key. A tie
 * passes only after an exclusion: otherwise the accepting seed may be the
 * outdated one. `answered` means that a seed has replied to the request for a
 * notice. */
static inline enum network_key_state
key_state_of(size_t accepted, size_t refused, bool answered, bool has_excluded)
{
	if (refused > accepted ||
	    (refused > 0 && refused == accepted && !has_excluded))
		return KEY_REFUSED;
	return accepted > 0 && answered ? KEY_CURRENT : KEY_UNCONFIRMED;
}

#endif
