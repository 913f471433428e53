/* Judges a machine's network key by the answers of the seeds, for `refresh`. */
#ifndef DEPLOY_KEY_STATE_H
#define DEPLOY_KEY_STATE_H

#include "base/err.h"

enum network_key_state { KEY_CURRENT, KEY_REFUSED, KEY_UNCONFIRMED };

/* Returns the state after so many seeds have accepted and refused the key. The
 * majority decides, because an excluded seed keeps the old key. A tie passes
 * only after an exclusion: otherwise the seed that agrees may be the outdated
 * one. `answered`: a seed has told whether it has a notice. */
static inline enum network_key_state
key_state_of(size_t accepted, size_t refused, bool answered, bool has_excluded)
{
	if (refused > accepted ||
	    (refused > 0 && refused == accepted && !has_excluded))
		return KEY_REFUSED;
	return accepted > 0 && answered ? KEY_CURRENT : KEY_UNCONFIRMED;
}

#endif
