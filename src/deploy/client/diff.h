/* `deploy push --diff`: compares a bundle with the stable release. */
#ifndef DEPLOY_DIFF_H
#define DEPLOY_DIFF_H

#include "deploy/client/bundle.h"
#include "deploy/client/fleet.h"

/* Prints a diff between the bundle and each stable release that applies to one
 * of the selected machines. */
bool diff_print(const struct fleet *f, const struct bundle *b,
		seedpeer_progress *watch);

#endif
