/* What the root process trusts: files that no other user can change, and
 * texts that a key in `signers` has signed. */
#ifndef DEPLOY_TRUST_H
#define DEPLOY_TRUST_H

#include "config/config.h"
#include "deploy/pure/decide.h"

#include <limits.h>

#define SIGNERS_MAX (1 << 20)
#define KEYGEN_TIMEOUT_MS 60000

struct path {
	char text[PATH_MAX];
};

struct signed_text {
	const char *text, *signature; /* which follows it directly */
	const char *space, *identity; /* for ssh-keygen */
	const char *purpose;          /* for the error */
};

/* Makes the path, or else `fallback`, absolute. Links stay, to be checked. */
bool trust_absolute(char out[PATH_MAX], const char *path, const char *fallback);
/* Checks that only root and this user can change or redirect an absolute path.
 * With `sticky`, it may itself be a folder like /tmp. */
bool trust_path(const char *path, bool sticky);
/* Appends a file that passes trust_path. */
bool trust_read(const char *path, size_t max, struct buf *text);
/* Returns the path of a file in the folder of the configuration. */
struct path trust_beside(const char *config, const char *name);
/* Reads a trusted configuration and its drop-ins; they must name the machine.
 */
bool trust_config(const char *path, struct config *c);
/* Does the same for only the name and the tags. */
bool trust_machine(const char *config, struct about *machine);
/* Verifies a signature with the current list of signers, and names the signer
 * by the key's comment or else by its fingerprint. It writes the file
 * `scratch`. For NULL it uses memory, which works on a full disk but not in a
 * process that forbids core dumps. */
bool trust_signature(const struct signed_text *s, const char *config,
		     const char *scratch, char signer[SIGNER_MAX]);
/* Verifies the release against the current files, with `scratch` as above. */
struct evidence trust_verify(const struct release *r, const char *config,
			     const char *scratch);

#endif
