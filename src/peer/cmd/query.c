#include "peer/cmd/query.h"

#include "client/attach.h"
#include "client/trust.h"
#include "io/net/seed_names.h"
#include "io/os/clock.h"
#include "io/os/complain.h"
#include "io/os/files.h"
#include "io/os/signals.h"
#include "io/settings/service_user.h"
#include "member/query.h"
#include "peer/cmd/machines.h"
#include "peer/cmd/remote.h"
#include "peer/verdict.h"
#include "query/round.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define CONFIRM_MIN_MS 1000 /* however short the TTL is */
#define PIPED_MS 50 /* for the writer of a pipe that has just started */

/* Replaces the progress line of a terminal. */
static void show(const char *text)
{
	if (isatty(STDERR_FILENO))
		complain("\r\033[K%s", text);
}

static void print_lines(struct buf *lines)
{
	show("");
	if (lines->len > 0)
		(void)fwrite(lines->data, 1, lines->len, stdout);
	(void)fflush(stdout);
	lines->len = 0;
}

static void progress(struct buf *lines, size_t done, size_t total)
{
	static size_t shown = SIZE_MAX;
	char text[80];

	if (done == shown)
		return;
	shown = done;
	print_lines(lines);
	(void)snprintf(text, sizeof text, "waiting for %zu of %zu members ",
		       total - done, total);
	show(text);
}

static bool read_identity(const struct config *c, struct signer *out)
{
	struct buf path = { 0 }, why = { 0 };
	struct keyring ring;
	bool found;

	buf_fmt(&path, "%s/identity", c->peer.state_dir);
	found = *c->peer.state_dir != '\0' && buf_text(&path) != NULL &&
		keys_read(path.data, &ring, &why) == ERR_OK;
	if (found)
		signer_init(out, ring.v[0].secret);
	keyring_wipe(&ring);
	buf_free(&path);
	buf_free(&why);
	return found;
}

/* Root asks through the daemon, whose identity programs may check. If that is
 * down, root becomes the service's user. Returns -1, or the exit status. */
static int stand_in_for_daemon(const struct options *o)
{
	struct profile profile = options_profile(o);
	struct buf why = { 0 };
	char *socket;
	bool down;

	if (!service_user_has_key(o))
		return -1;
	socket = attach_locate(&profile, &why);
	down = socket == NULL;
	free(socket);
	buf_free(&why);
	return down ? service_user_become() : -1;
}

static int route(struct options *o, const struct request *q,
		 struct bytes machines, struct buf *lines, struct buf *summary)
{
	struct config *c = &o->config;
	struct round_options how = { .snapshot.config = c,
				     .machines = machines,
				     .progress = progress };
	struct signer signer;
	int status = stand_in_for_daemon(o);

	if (status >= 0)
		return status;
	if (q->name != NULL && read_identity(c, &signer))
		how.signer = &signer;
	if (trust_lacks_key(c) ||
	    (q->name != NULL && c->security.require_signed &&
	     how.signer == NULL)) {
		show("asking through the local daemon ");
		status = remote_ask(o, q, lines, summary);
	} else {
		seed_names_spread_all(c);
		status = keys_start(&how.snapshot.keys, "peer",
				    c->security.key_file);
		if (status == EXIT_DONE)
			status = exit_status_of(
				round_run(q, &how, lines, summary));
		keys_close(how.snapshot.keys);
	}
	signer_wipe(&signer);
	return status;
}

static int ask(struct options *o, struct request *q)
{
	struct buf machines = { 0 }, lines = { 0 }, summary = { 0 };
	int status = machines_fetch(o, &machines);

	/* A closed pipe must not end the programs that are still running. */
	(void)signal(SIGPIPE, SIG_IGN);
	q->tags = o->tags;
	q->expect = o->expect;
	q->deadline_ms = clock_ms() + o->wait_ms;
	q->json = o->json;
	q->all = o->all;
	q->no_cancel = o->no_cancel;
	if (status == EXIT_DONE)
		status = route(o, q, bytes_of(&machines), &lines, &summary);
	print_lines(&lines);
	if (summary.len > 0)
		complain("peer: %s\n", buf_said(&summary));
	if (lines.failed || ferror(stdout)) {
		complain("peer: cannot write all results to stdout\n");
		status = EXIT_OUTPUT;
	}
	buf_free(&machines);
	buf_free(&lines);
	buf_free(&summary);
	return status;
}

/* Returns the reason for a failure, or NULL. */
static const char *read_data(const struct options *o, struct buf *data)
{
	if (o->file != NULL) {
		int fd = strcmp(o->file, "-") == 0
				 ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
				 : open(o->file, O_RDONLY | O_CLOEXEC);
		enum err e = fd < 0 ? ERR_SYSTEM
				    : files_read_all(fd, QUERY_DATA_MAX, data);

		files_close(fd);
		if (e == ERR_SYSTEM)
			return strerror(errno);
	} else if (o->message_count > 0) {
		buf_str(data, o->messages[0]);
	}
	return data->len > QUERY_DATA_MAX ? "at most 65536 bytes are allowed"
					  : NULL;
}

/* Warns of data that waits on stdin, without reading it: the command may be in
 * a loop that does. */
static void warn_of_stdin(const struct options *o)
{
	struct pollfd in = { STDIN_FILENO, POLLIN, 0 };
	int bytes = 0;

	if (o->file == NULL && o->message_count == 0 && !isatty(in.fd) &&
	    poll(&in, 1, PIPED_MS) > 0 && ioctl(in.fd, FIONREAD, &bytes) == 0 &&
	    bytes > 0)
		complain(
			"peer: warning: the data on stdin is not passed to the "
			"query; add --file - for that, or </dev/null\n");
}

int command_query(struct options *o)
{
	struct buf data = { 0 }, text = { 0 };
	const char *why = read_data(o, &data);
	struct request q = { .name = o->query,
			     .data = query_encode(&data, &text) };
	int status = EXIT_FAILED;

	if (data.failed || text.failed)
		why = err_text(ERR_NOMEM);
	warn_of_stdin(o);
	if (why == NULL)
		status = ask(o, &q);
	else
		complain("peer: the data of the query: %s\n", why);
	buf_free(&data);
	buf_free(&text);
	return status;
}

int command_confirm(struct options *o, const struct published *sent)
{
	struct request q = {
		.ranges = (const void *)sent->ranges.data,
		.range_count = sent->ranges.len / sizeof(struct range),
		.self = sent->self,
	};
	int64_t ttl_ms =
		o->ttl_ms > CONFIRM_MIN_MS ? o->ttl_ms : CONFIRM_MIN_MS;

	/* A member that gets a message after that does not act on it. */
	if (o->ttl_ms != 0 && ttl_ms < o->wait_ms)
		o->wait_ms = ttl_ms;
	signals_let_kill();
	if (sent->ranges.failed) {
		complain("peer: cannot confirm: out of memory\n");
		return EXIT_FAILED;
	}
	return q.range_count > 0 ? ask(o, &q) : EXIT_DONE;
}

int command_confirm_writes(struct options *o, struct bytes stamps)
{
	return stamps.n > 0 ? ask(o, &(struct request){ .stamps = stamps })
			    : EXIT_DONE;
}
