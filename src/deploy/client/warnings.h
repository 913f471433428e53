/* Warnings about content that is valid, but may have unintended effects. */
#ifndef DEPLOY_WARNINGS_H
#define DEPLOY_WARNINGS_H

#include "deploy/client/network.h"

/* Warns if the content is empty, or has the private key. `key` may be NULL. */
void warn_of_source(const struct release *r, FILE *content, const char *key);
/* Names the stable releases that a new list of signers does not permit. */
void warn_of_revocation(seedpeer *p, const struct release *r, FILE *content);

#endif
