/* A bundle: the signed description of a release together with the archive of
 * its files. The operator's machine creates it. */
#ifndef DEPLOY_BUNDLE_H
#define DEPLOY_BUNDLE_H

#include "deploy/command.h"
#include "deploy/pure/release.h"

struct bundle {
	struct release release;
	/* The archive, in a temporary file. It is empty if the release removes
	 * the target. */
	FILE *content;
};

/* Builds an unsigned bundle from the operands TARGET and SOURCE. If the first
 * operand is "-", reads a signed bundle from stdin instead. */
bool bundle_load(struct bundle *b, const struct arguments *a);
bool bundle_sign(struct bundle *b, const char *key);

#endif
