/* Runs ssh-keygen and diff for the operator, with temporary files. */
#ifndef DEPLOY_TOOL_H
#define DEPLOY_TOOL_H

#include "deploy/disk/archive.h"

/* Returns the folder for temporary files. */
const char *tool_folder(void);
/* Returns a temporary file with this text, at its start, or NULL. */
FILE *tool_file(const char *text, size_t n);
/* Runs a program in this session, where it can ask for a passphrase. It reads
 * `file` to its end, and appends its output; with `quiet`, also its errors.
 * Returns its exit status, or -1 with the error set. */
int tool_run(char *const *argv, FILE *file, bool quiet);
/* Signs the text with ssh-keygen in a namespace, and appends the signature. */
bool tool_sign(struct buf *text, const char *space, const char *key);

#endif
