/* The output of failed steps. Steps run as root and quote secrets, so a
 * published error has only the step and its status. The agent keeps the end of
 * the output in NAME.output, and gives that to a signer of the release:
 *
 *   seedpeer-output 1 NAME/SHA256 SERIAL
 *   reload> the output of the step that has failed the release
 *   restoring: health> the output of a step that has failed the rollback
 *
 * A request for the file travels in the place of a script of `deploy run`. It
 * is a NUL, which no script has, and the file's first line. */
#ifndef DEPLOY_STEP_OUTPUT_H
#define DEPLOY_STEP_OUTPUT_H

#include "deploy/pure/release.h"

#define STEP_OUTPUT_SUFFIX ".output"
#define STEP_OUTPUT_MAX (3 * (size_t)ERROR_MAX)

struct output_request {
	const char *head; /* the line with which the file must begin */
	char name[TARGET_NAME_MAX + 1];
	/* The principal that the request's signer must be permitted. */
	char identity[TARGET_NAME_MAX + DIGEST_HEX + 2];
};

/* Appends the file's text after a step has failed with the escaped `output`. A
 * step of a rollback keeps the release's own line from the `old` text. */
void step_output_format(const struct release *r, const char *old,
			bool restoring, enum target_step step,
			const char *output, struct buf *out);
void step_output_request(const struct release *r, struct buf *out);
/* Returns whether a decrypted script is a request. `out` points into it. */
bool step_output_parse_request(struct buf *script, struct output_request *out);
/* Returns whether a published error names a failed step without its output. */
bool step_output_is_missing(const char *error);
/* Puts each output in the file's `text` after its step's status in `error`. */
void step_output_insert(const char *text, char *error, size_t size);

#endif
