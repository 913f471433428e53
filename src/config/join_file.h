/* The join file: the seeds and keys of a network, as text with a checksum. An
 * invitation is a join file with the keys of one edge, and may also have the
 * signers for its deploy agent. docs/formats.md describes the format. */
#ifndef CONFIG_JOIN_FILE_H
#define CONFIG_JOIN_FILE_H

#include "base/keyring.h"
#include "config/config.h"

#define JOIN_MAGIC "seedpeer-join "
#define JOIN_FILE_MAX 65536
/* The file beside the configuration whose lines an invitation carries. */
#define JOIN_SIGNERS_FILE "signers"

/* Appends HOST or HOST:PORT to the seeds of c. */
bool join_add_seed(struct config *c, const char *host, struct buf *why);
/* Appends one line for each key: `prefix`, and the key as in a key file. */
void join_format_keys(const struct keyring *keys, const char *prefix,
		      struct buf *out);
/* `signers` is the text of a signers file, or NULL. */
void join_format(const struct config *c, const struct keyring *keys,
		 const struct buf *signers, struct buf *out);
/* Only an invitation adds lines to *signers. Laptops use the network's join
 * file too, and must not give root to the fleet's operators. */
bool join_parse(const struct buf *text, struct config *c, struct keyring *keys,
		struct buf *signers, struct buf *why);

#endif
