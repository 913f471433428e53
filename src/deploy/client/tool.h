/* Runs ssh-keygen and diff for the operator, with temporary files. */
#ifndef DEPLOY_TOOL_H
#define DEPLOY_TOOL_H

#include "deploy/disk/archive.h"

/* Returns the folder for temporary files. */
const char *tool_temp_folder(void);
/* Returns a temporary file that contains `text` and is positioned at its start,
 * or NULL on error. */
FILE *tool_temp_file(const char *text, size_t n);
/* Runs a program that keeps the terminal, so it can ask for a passphrase.
 * `file` is its stdin and stdout, so the output follows the input there. With
 * `quiet`, stderr goes there too. Returns the exit status, or -1 with the error
 * text set. */
int tool_run(char *const *argv, FILE *file, bool quiet);
/* Signs the text with ssh-keygen, in the signature namespace `space`, and
 * appends the signature to it. */
bool tool_sign(struct buf *text, const char *space, const char *key);

#endif
