/* Warnings about content that is valid, but may have unintended effects. */
#ifndef DEPLOY_WARNINGS_H
#define DEPLOY_WARNINGS_H

#include "deploy/client/network.h"

/* Warns if the source at `root` is empty, or has set-id bits or the private
 * key, and if `keep` is ambiguous. `key` may be NULL. */
void warn_of_source(const struct release *r, const char *root, FILE *content,
		    const char *key);
/* Warns that a file is installed without its set-id bits. */
void warn_of_set_ids(const char *file, const char *where);
/* Names the stable releases that a new list of signers does not permit. */
void warn_of_revocation(seedpeer *p, const struct release *r, FILE *content);

#endif
