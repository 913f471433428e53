/* Writes a random number, the boot mark, into a folder once per boot, to detect
 * folders that lose their changes; see pure/boots.h. */
#ifndef DEPLOY_MARK_H
#define DEPLOY_MARK_H

#include "deploy/pure/boots.h"
#include "deploy/pure/report.h"

/* The mark file is a raw copy of this struct; docs/formats.md has the
 * layout. */
struct mark_file {
	char boot_id[40];
	/* The folder's st_dev; a change counts as a new boot. */
	uint64_t device;
	struct mark mark;
	/* The fingerprints of the trusted signers when the mark was written. */
	char signers[REPORT_SIGNERS_TEXT];
};

/* Writes a new mark to the open file `fd`, unless the file already has one from
 * this boot, and returns the file's content. Returns a zeroed struct on error,
 * including an `fd` of -1. */
struct mark_file mark_renew(int fd, const char *folder,
			    const char *signers_path, const char *signers);

#endif
