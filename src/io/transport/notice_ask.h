/* Fetches the notice of one seed. Blocks, and needs no network key. */
#ifndef IO_NOTICE_ASK_H
#define IO_NOTICE_ASK_H

#include "base/buf.h"
#include "base/keyring.h"
#include "config/config.h"

/* Appends the seed's notice, unverified, if its serial is above `after`.
 * Appends nothing otherwise, or after an error. ERR_KEY: the seed closed the
 * handshake. ERR_RANGE: it has answered, and its serial is below `after`.
 * timeout_ms is time without progress, and starts after the name is resolved.
 * The content gets NOTICE_GAP_MS instead. `announce` may be NULL, and is called
 * before the content is read. */
enum err MUST_CHECK notice_ask(const struct config_seed *seed,
			       const struct member_key *pass, uint64_t after,
			       int64_t timeout_ms,
			       void (*announce)(uint64_t serial),
			       struct buf *out);

#endif
