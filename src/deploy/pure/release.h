/* A release: a header, a target file, and an OpenSSH signature of both. */
#ifndef DEPLOY_RELEASE_H
#define DEPLOY_RELEASE_H

#include "base/crypto.h"
#include "deploy/pure/target.h"

#include <inttypes.h>

#define RELEASE_MAX 16384
#define VERSION_DIGITS 12
#define SIGNERS "signers" /* the file of trusted keys, and its target */
#define LAST_WAVE "*"     /* among the machines of a trial: no others follow */
#define SIGNER_MAX 128
#define SIGNATURE_NAMESPACE "seedpeer-deploy"
#define SIGNATURE_BEGIN "-----BEGIN SSH SIGNATURE-----\n"
#define SIGNATURE_END "-----END SSH SIGNATURE-----\n"

/* Identifies content. A size of 0 means that there is none. */
struct sum {
	char sha256[DIGEST_HEX + 1];
	uint64_t size;
};

struct release {
	char text[RELEASE_MAX + 1];
	size_t signed_bytes; /* the signature follows them */
	char name[TARGET_NAME_MAX + 1];
	uint64_t serial; /* microseconds since 1970; above 0 */
	struct sum content;
	struct target target;
	char target_sha256[DIGEST_HEX + 1];
	char version[VERSION_DIGITS + 1];
};

bool sums_equal(const struct sum *a, const struct sum *b);
/* Parses r->text into the other fields. It verifies nothing, and the signature
 * may be missing. */
bool release_parse(struct release *r);
/* Creates the unsigned release for r->name, r->serial and r->content. */
bool release_compose(struct release *r, const char *target);
/* Parses the value of a release, whose key ends in `id`: NAME.SERIAL. *trial
 * becomes the line that lists its machines, or NULL if it is stable. */
bool release_parse_offer(struct release *r, const char *id, const char *value,
			 const char **trial);
/* Extracts the public key, in base64, from a signature of up to RELEASE_MAX
 * bytes (PROTOCOL.sshsig). */
bool signature_key(const char *signature, char key[RELEASE_MAX]);
/* Copies the comment of the signing key from a list of signers, if it has one.
 */
void signature_signer(const char *signature, const char *signers,
		      char signer[SIGNER_MAX]);
/* Returns where the key begins in a line of signers, or -1 if it is invalid. */
int release_find_key(const char *line);
/* Returns whether the line has a wildcard and `cert-authority`. That works, but
 * only for certificates that name the exact NAME/SHA256. */
bool release_has_wildcard_authority(const char *line);

#endif
