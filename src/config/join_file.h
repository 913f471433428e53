/* The join file: the seeds and keys of a network, as text with a checksum.
 * docs/formats.md describes the format. */
#ifndef CONFIG_JOIN_FILE_H
#define CONFIG_JOIN_FILE_H

#include "base/keyring.h"
#include "config/config.h"

#define JOIN_MAGIC "seedpeer-join "
#define JOIN_FILE_MAX 65536

/* Appends HOST or HOST:PORT to the seeds of c. */
bool join_add_seed(struct config *c, const char *host, struct buf *why);
/* Appends one line for each network key: `prefix`, and the key in base64. */
void join_format_keys(const struct keyring *keys, const char *prefix,
		      struct buf *out);
void join_format(const struct config *c, const struct keyring *keys,
		 struct buf *out);
bool join_parse(const struct buf *text, struct config *c, struct keyring *keys,
		struct buf *why);

#endif
