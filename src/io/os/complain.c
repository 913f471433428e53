#include "io/os/complain.h"

#include "io/os/clock.h"
#include "io/os/guest.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE 4096 /* a writable pipe takes this without blocking */

size_t complain_bytes(int fd, const char *p, size_t n)
{
	/* Who did not read the last word is not waited for again. */
	static atomic_bool deaf;
	int64_t deadline_ms =
		clock_ms() + (atomic_load(&deaf) ? 0 : COMPLAIN_WAIT_MS);
	size_t done = 0;

	while (done < n && !is_guest()) {
		struct pollfd ready = { .fd = fd, .events = POLLOUT };
		ssize_t k;

		if (poll(&ready, 1, clock_left(deadline_ms)) <= 0) {
			atomic_store(&deaf, true);
			break;
		}
		atomic_store(&deaf, false);
		k = write(fd, p + done, n - done < PIECE ? n - done : PIECE);
		if (k < 0 && errno != EINTR && errno != EAGAIN)
			break;
		done += k < 0 ? 0 : (size_t)k;
	}
	return done;
}

/* $JOURNAL_STREAM is "device:inode" of what the manager made our stderr; it is
 * inherited by those whose stderr is another one. */
bool complain_to_journal(void)
{
	const char *stream = getenv("JOURNAL_STREAM");
	unsigned long long device, inode;
	struct stat st;

	return stream != NULL && !is_guest() &&
	       sscanf(stream, "%llu:%llu", &device, &inode) == 2 &&
	       fstat(STDERR_FILENO, &st) == 0 && st.st_dev == device &&
	       st.st_ino == inode;
}

const char *complain_mark(void)
{
	return complain_to_journal() ? "<3>" : "";
}

void complain(const char *fmt, ...)
{
	char text[COMPLAIN_MAX];
	int mark = snprintf(text, sizeof text, "%s", complain_mark()), n;
	int room = (int)sizeof text - mark;
	va_list args;

	va_start(args, fmt);
	n = vsnprintf(text + mark, (size_t)room, fmt, args);
	va_end(args);
	if (n >= room) {
		n = room - 1;
		text[mark + n - 1] = '\n';
	}
	if (n > 0)
		(void)complain_bytes(STDERR_FILENO, text, (size_t)(mark + n));
}

void complain_buf(struct buf *text)
{
	if (!text->failed)
		(void)complain_bytes(STDERR_FILENO, text->data, text->len);
	buf_free(text);
}

void complain_lines(const char *program, struct buf *text)
{
	const char *line = text->len > 0 ? buf_said(text) : "";

	while (*line != '\0') {
		int n = (int)strcspn(line, "\n");

		complain("%s: %.*s\n", program, n, line);
		line += n + (line[n] == '\n');
	}
	buf_free(text);
}
