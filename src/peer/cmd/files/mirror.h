/* upload --mirror and download --mirror: whole versions of a folder. */
#ifndef PEER_CMD_MIRROR_H
#define PEER_CMD_MIRROR_H

#include "engine/client/file_client.h"
#include "io/settings/options.h"

/* Publishes the folder, and sets f->ref. With --confirm, it writes the index
 * even if nothing has changed, and appends its stamp. */
struct value_result mirror_upload(struct file_call *f, const struct options *o,
				  struct buf *stamps);
/* Appends a deletion for each part of the folder with the key o->words[0]. It
 * waits for a complete table only if a neighbor can send one, and the key is
 * known to be a folder, because deleting an ordinary file must not wait. */
struct value_result mirror_list_deletions(struct value_client *c,
					  const struct options *o,
					  bool is_folder, struct buf *records);
/* Only a daemon that has the content can tell a folder from a file. */
enum mirror_kind { MIRROR_UNKNOWN, MIRROR_IS_FILE, MIRROR_IS_FOLDER };
/* If that key is a folder, waits until the daemon can list its parts. */
struct value_result mirror_check_deletion(struct value_client *c,
					  const struct options *o,
					  enum mirror_kind *kind);
/* Installs the current version as FOLDER/current. Returns as `download`. */
int mirror_download(struct file_call *f, const struct options *o,
		    struct value_result *r);

#endif
