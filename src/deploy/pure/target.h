/* A target file: where content goes, and the commands that activate it. */
#ifndef DEPLOY_TARGET_H
#define DEPLOY_TARGET_H

#include "base/about.h"
#include "base/buf.h"
#include "deploy/pure/entry.h"

#define TARGET_MAX 8192
#define TARGET_LINE_MAX 4096
#define TARGET_NAME_MAX 63
#define DURATION_MAX_MS 86400000

enum target_step { STEP_PREPARE, STEP_CHECK, STEP_RELOAD, STEP_HEALTH, STEPS };

struct target {
	char path[ENTRY_PATH_MAX];
	char tags[ABOUT_TAGS_MAX + 1];
	char owner[128];
	char steps[STEPS][TARGET_LINE_MAX];
	char keep[TARGET_LINE_MAX]; /* relative patterns, one space apart */
	int mode;                   /* -1 if it is not given */
	int64_t timeout_ms;
	bool adopt, outside_links, stay_connected;
	bool stay_direct;  /* stay_connected is given, so the relay will not do
			    */
	bool extended;     /* it has a key that 0.6.0 lacks */
	bool keep_quoted;  /* several patterns are in one pair of quotes */
	char unknown[128]; /* the error for the first unknown key */
	const char *keep_fault; /* why it must not be signed, or NULL */
};

bool target_parse(struct target *t, const char *text, size_t n);
/* Parses a target, and writes the form that a release carries. There, a line
 * that agents of 0.6.0 refuse becomes a comment, followed by one they accept.
 * An unknown key only sets t->unknown, so that an agent can report it. */
bool target_encode(struct target *t, const char *text, size_t n,
		   struct buf *out);
/* Restores the file from that form in place, and returns its length. */
size_t target_decode(char *text);
/* Reads the name of a target, and advances *text. */
bool target_name(const char **text, char name[TARGET_NAME_MAX + 1]);
/* Returns which of the setuid (04000) and setgid (02000) bits `prepare` means
 * to set. An archive must not bring them unasked, because its signer may have
 * no right to root. Content that `prepare` runs has that right anyway. */
unsigned target_set_ids(const struct target *t);
/* Returns whether a file of this mode has such a bit that the target does not
 * ask for. `whole`: it is all of the content, so the key `mode` applies. */
bool target_drops_set_ids(const struct target *t, unsigned mode, bool whole);
const char *step_name(enum target_step step);
/* Returns whether a machine with these tags has all that are wanted. */
bool tags_match(const char *wanted, const char *tags);
/* Reads seconds, or a duration with a unit, from 1 ms to a day. */
bool duration_parse(const char *text, int64_t *ms);

#endif
