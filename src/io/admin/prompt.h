/* The commands of a running daemon, typed at its prompt or asked for over its
 * socket (io/admin/control.h): one table, and each command fills a buffer, so that
 * it does not matter who asked.
 *
 * Commands run on the thread that has the line, holding no lock, and several at
 * a time.
 */
#ifndef IO_PROMPT_H
#define IO_PROMPT_H

#include "base/buf.h"
#include "io/log/log.h"

struct prompt_request {
	const char *text; /* behind the command and one blank; any bytes */
	size_t bytes;
	bool json; /* objects, a line each, instead of text */
	bool terminal; /* a person reads the text, so it may show more */
	const char *user; /* who asks, as stated by --to; or NULL */
};

/* The same for a command that takes a word: without the blanks around it. */
struct prompt_request prompt_word(const struct prompt_request *q);

/* The result of a command. Except for the first, it becomes the exit status of
 * --to. */
enum {
	PROMPT_LEAVE = -1, /* done, and the daemon is leaving */
	PROMPT_DONE = 0,
	PROMPT_FAILED = 1,
	PROMPT_USAGE = 2,
	PROMPT_UNREACHABLE = 69
};

/* A table ends with a row without a name. */
struct prompt_command {
	const char *name;
	/* As `help` shows it, with its other names; what it does. NULL: a row
	 * for such another name. */
	const char *usage, *help;
	/* Returns an exit status. On anything but EXIT_DONE what it wrote is
	 * a line of text, also for who wants JSON: he gets it in an object. */
	int (*run)(void *ctx, const struct prompt_request *q, struct buf *out);
};

/* Runs a line, into an empty buffer. Knows `help` by itself; a blank line is
 * nothing. An exit status, or PROMPT_LEAVE. */
int prompt_run(const struct prompt_command *table, void *ctx, const char *line,
	       size_t n, bool json, struct buf *out);
/* The same for a request whose text is the whole line. */
int prompt_run_request(const struct prompt_command *table, void *ctx,
		       struct prompt_request line, struct buf *out);
/* Not for a name that is a number: that may as well be a port. */
bool prompt_knows(const struct prompt_command *table, const char *name);
/* For a command that fails: writes the reason as a line, returns the status. */
int prompt_fail(struct buf *out, int status, const char *why);

/* `loglevel [LEVEL]`: shows or sets what is worth a line in that log. */
int prompt_loglevel(struct log *l, const struct prompt_request *q,
		    struct buf *out);
/* `reload`: sends this process a SIGHUP, which its main thread handles later. */
int prompt_reload(void *ctx, const struct prompt_request *q, struct buf *out);

#endif
