#include "peer/cmd/posts/post_source.h"

#include "base/path.h"
#include "io/os/complain.h"
#include "io/os/files.h"
#include "peer/cmd/files/meter.h"
#include "wire/post_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROGRESS_MS 100
#define SNIFFED_BYTES 65536

static uint8_t part[RPC_POST_BYTES_MAX];

/* Copies the file to the daemon, and adds its content to `sum`. */
static int copy_parts(struct poster *p, int fd, const struct stat *st,
		      const char *key, struct sha256 *sum)
{
	struct meter_pass pass = { FILE_COPYING, .total = p->file_size };
	char parameters[112];
	int status;

	do {
		ssize_t n = read(fd, part, sizeof part);
		uint64_t rest = pass.total - pass.done;

		if (n < 0)
			return poster_fail(p, RPC_INVALID, strerror(errno));
		if (!files_is_unchanged(fd, st) || (uint64_t)n > rest ||
		    (n == 0 && rest > 0))
			return poster_fail(
				p, RPC_INVALID,
				"the file has changed while it was read");
		sha256_add(sum, part, (size_t)n);
		(void)snprintf(parameters, sizeof parameters,
			       "%s\noffset=%" PRIu64 "\nsize=%" PRIu64, key,
			       pass.done, pass.total);
		status = poster_call(p, RPC_FILE_PART,
				     (struct bytes){ part, (size_t)n },
				     parameters);
		meter_advance(&pass, (size_t)n);
	} while (status == RPC_OK && pass.done < pass.total);
	return status;
}

static int copy_and_queue(struct poster *p, int fd, const struct stat *st)
{
	char key[HASH_HEX + 8], hex[DIGEST_HEX + 1], text[320];
	struct sha256 *sum = sha256_new();
	struct hash chance;
	int status, n;

	if (sum == NULL)
		return poster_fail(p, RPC_UNAVAILABLE, err_text(ERR_NOMEM));
	crypto_random(&chance, sizeof chance);
	(void)snprintf(key, sizeof key, "key=%s", hash_text(chance).s);
	p->file_size = (uint64_t)st->st_size;
	status = copy_parts(p, fd, st, key, sum);
	sha256_finish(sum, hex);
	p->is_uncertain = false; /* a part queues nothing */
	n = snprintf(text, sizeof text, "%" PRIu64 " %s %s", p->file_size, hex,
		     path_name(p->options->file));
	if (status == RPC_OK)
		status = poster_call(
			p, RPC_POST_FILE,
			(struct bytes){ (uint8_t *)text, (size_t)n }, key);
	meter_erase();
	p->incarnation = poster_number(p, "incarnation");
	/* A copy that is gone is the daemon's failure, and no refusal. */
	return status == RPC_MISSING ? RPC_UNAVAILABLE : status;
}

/* A pipe is refused, because its end does not show whether its writer has
 * failed: half of a backup would arrive as a whole file. */
int post_source_queue(struct poster *p)
{
	const char *path = p->options->file, *name = path_name(path);
	int how = O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, status;
	bool is_stdin = strcmp(path, "-") == 0;
	int fd = is_stdin ? -1 : open(path, how);
	struct stat st;

	if (!is_stdin && (fd < 0 || fstat(fd, &st) != 0)) {
		(void)files_explain(&p->answer, path, strerror(errno));
		status = RPC_INVALID;
	} else if (is_stdin || !S_ISREG(st.st_mode)) {
		status = poster_fail(p, RPC_INVALID,
				     "--file needs a regular file; write a "
				     "pipe or a folder to one first");
	} else if (!post_file_is_valid_name(name, strlen(name))) {
		status = poster_fail(p, RPC_INVALID, POST_FILE_NAME_RULE);
	} else {
		status = copy_and_queue(p, fd, &st);
	}
	files_close(fd);
	return status;
}

void post_source_show_progress(struct poster *p, uint64_t seq)
{
	uint64_t lacking = poster_number(p, "lacking_bytes");
	struct meter_pass pass = { FILE_TRANSFERRING, .total = p->file_size };

	if (lacking == 0)
		return;
	if (poster_number(p, "handled") + 1 == seq)
		pass.done = pass.total - MIN(lacking, pass.total);
	meter_advance(&pass, 0);
	(void)poll(NULL, 0, PROGRESS_MS);
}

/* A script gets no hint, because cron would mail it after each run. */
void post_source_hint_if_binary(void)
{
	ssize_t n = isatty(STDERR_FILENO)
			    ? pread(STDIN_FILENO, part, SNIFFED_BYTES,
				    lseek(STDIN_FILENO, 0, SEEK_CUR))
			    : 0;

	if (n > 0 && memchr(part, '\0', (size_t)n) != NULL)
		complain("peer: stdin is not text, but each of its lines "
			 "becomes a post; to send a file, use --file\n");
}
