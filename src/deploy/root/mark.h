/* The mark that each boot leaves in a folder; see pure/boots.h. */
#ifndef DEPLOY_MARK_H
#define DEPLOY_MARK_H

#include "deploy/pure/boots.h"
#include "deploy/pure/report.h"

/* It is stored as it is; docs/formats.md has the layout. */
struct mark_file {
	char boot_id[40];
	uint64_t device; /* of the folder; another mount counts as a boot */
	struct mark mark;
	char signers[REPORT_SIGNERS_TEXT]; /* as that boot found them */
};

/* Returns the content of a file in the folder, after replacing it unless it is
 * of this boot. It is zeros after a failure, also for an `fd` of -1. */
struct mark_file mark_renew(int fd, const char *folder,
			    const char *signers_path, const char *signers);

#endif
