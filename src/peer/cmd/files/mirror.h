/* `peer upload --mirror` and `peer download --mirror`, which transfer a whole
 * folder as one version. */
#ifndef PEER_CMD_MIRROR_H
#define PEER_CMD_MIRROR_H

#include "engine/client/file_client.h"
#include "io/settings/options.h"

/* Uploads the folder, and sets f->ref to its index. With --confirm, writes the
 * index's record even if nothing has changed, and puts the record's stamp into
 * `stamps` for collecting receipts. */
struct value_result mirror_upload(struct file_call *f, const struct options *o,
				  struct buf *stamps);
/* Sets *records to a deletion for each part of the folder whose key is
 * o->words[0]. Waits for a complete table of values only if the daemon has a
 * neighbor and the key is known to be a folder, because deleting an ordinary
 * file must not wait. */
struct value_result mirror_list_deletions(struct value_client *c,
					  const struct options *o,
					  bool is_folder, struct buf *records);
/* Whether a key names a file or a folder. Only a daemon that has the content
 * can tell. */
enum mirror_kind { MIRROR_UNKNOWN, MIRROR_IS_FILE, MIRROR_IS_FOLDER };
/* Sets *kind for the key o->words[0], which is about to be deleted. For a
 * folder, waits until the daemon can list its parts. */
struct value_result mirror_check_deletion(struct value_client *c,
					  const struct options *o,
					  enum mirror_kind *kind);
/* Installs the folder's latest version as FOLDER/current, and sets *r. Returns
 * EXIT_OUTPUT if writing has failed, and otherwise EXIT_DONE. */
int mirror_download(struct file_call *f, const struct options *o,
		    struct value_result *r);

#endif
