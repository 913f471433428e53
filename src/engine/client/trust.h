/* Checks that a daemon protects messages as the client's own key_file would.
 * Each function returns NULL, or the reason to refuse the daemon. */
#ifndef CLIENT_TRUST_H
#define CLIENT_TRUST_H

#include "config/config.h"
#include "wire/message.h"

/* The process behind the socket must belong to root, to this user, to the
 * owner of the key file, or to that of a control directory in /run. Or it must
 * have both access to the key and a control directory of its own. */
const char *trust_owner(const struct config *c, int fd);
/* The daemon must have one of the keys, or any key if this user cannot read
 * them. A daemon before 0.3.0 is asked for its status, which may block. */
const char *trust_keys(const struct config *c, const struct msg_peer_reply *m,
		       const char *name);
/* The same for a reader, to whom the daemon does not name its keys. */
const char *trust_any_key(const struct config *c,
			  const struct msg_peer_reply *m);
/* Returns whether a deploy agent may just have replaced the key file, so that
 * the daemon is about to load it. */
bool trust_key_is_changing(const struct config *c);
/* Returns whether a key file is set that this user cannot use to join. */
bool trust_lacks_key(const struct config *c);

#endif
