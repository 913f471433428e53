/* What the root process trusts: files that no other user can change, and
 * releases that a key in `signers` has signed. */
#ifndef DEPLOY_TRUST_H
#define DEPLOY_TRUST_H

#include "deploy/pure/decide.h"

#include <limits.h>

#define SIGNERS_MAX (1 << 20)
#define KEYGEN_TIMEOUT_MS 60000

/* Makes the path, or else `fallback`, absolute. Links stay, to be checked. */
bool trust_absolute(char out[PATH_MAX], const char *path, const char *fallback);
/* Checks that only root and this user can change or redirect an absolute path.
 * With `sticky`, it may itself be a folder like /tmp. */
bool trust_path(const char *path, bool sticky);
/* Reads the name and the tags from a trusted configuration file. */
bool trust_machine(const char *config, struct about *machine);
/* Verifies the release against the current files. It overwrites the file
 * `scratch`. */
struct evidence trust_verify(const struct release *r, const char *config,
			     const char *scratch);

#endif
