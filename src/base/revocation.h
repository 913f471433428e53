/* The lines that releases have removed from `signers`. The deploy agent and
 * `invite` ignore them there, so that an older copy of that file cannot bring a
 * signer back.
 *
 * Lines are compared by their scope, options and key, so a demotion is a
 * revocation too. Comments and the blanks between words do not count. */
#ifndef BASE_REVOCATION_H
#define BASE_REVOCATION_H

#include "base/buf.h"

/* The agent's default state folder, and the file in it that has these lines. */
#define SYSTEM_STATE "/var/lib/seedpeer-deploy"
#define REVOKED "revoked-signers"
#define SIGNERS_MAX (1 << 20)

/* Appends the signers file `list`, with an empty line for each that is
 * `revoked`. Returns whether there was such a line. */
bool revocation_filter(const char *list, const char *revoked, struct buf *out);
/* Appends the lines that are revoked once a release has replaced the list
 * `before` by `after`: those of `revoked` and `before` that `after` lacks. */
void revocation_update(const char *revoked, const char *before,
		       const char *after, struct buf *out);

#endif
