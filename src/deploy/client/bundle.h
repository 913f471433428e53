/* A release with its content, as the operator makes and signs it. */
#ifndef DEPLOY_BUNDLE_H
#define DEPLOY_BUNDLE_H

#include "deploy/command.h"
#include "deploy/pure/release.h"

struct bundle {
	struct release release;
	FILE *content; /* a temporary file; empty for a removal */
};

/* Makes an unsigned bundle from TARGET and SOURCE, or reads a signed one for
 * "-". */
bool bundle_load(struct bundle *b, const struct arguments *a);
bool bundle_sign(struct bundle *b, const char *key);

#endif
