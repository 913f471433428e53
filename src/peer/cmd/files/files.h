/* The commands `peer upload`, `download` and `files`. They run on one thread,
 * and leave storage and transfer to the local daemon (engine/files/content.h).
 *
 * An upload sends the content to the daemon, writes the record that refers to
 * it, and may wait for a neighbor's copy. A download waits until the daemon has
 * the content, and copies it to the output (download_output.c). A failed
 * download leaves an existing regular file unchanged.
 *
 * With --mirror, mirror_scan.c turns a folder into an *index*, which contains
 * the small files and lists the large ones, its *parts*. mirror_upload.c
 * publishes them. mirror_download.c locks the destination, builds the version
 * in a hidden directory (mirror_build.c), and then switches the link `current`.
 * The next download continues an interrupted build. */
#ifndef PEER_CMD_FILES_H
#define PEER_CMD_FILES_H

#include "engine/client/file_client.h"
#include "io/settings/options.h"

/* Sends the file's content to the daemon, and writes the record that refers to
 * it. */
struct value_result upload(struct file_call *f, const struct options *o,
			   struct buf *stamps);
/* Waits until a neighbor has a copy of the upload. If none takes one, the
 * result has `queued` set, which causes a warning. */
struct value_result upload_await_copy(struct file_call *f);
/* Downloads the file, and stores the result in *r. Returns EXIT_DONE unless
 * writing the output has failed; that exit status then overrides *r. */
int download(struct file_call *f, const struct options *o,
	     struct value_result *r);
/* Appends the table of `peer files`. */
void format_file_table(struct buf *b, struct value_client *c,
		       struct bytes records, const struct options *o);

#endif
