#include "peer/stdio/notices.h"

#include "io/os/clock.h"
#include "engine/member/report.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

void notices_open(struct notices *q)
{
	q->open = pipe2(q->fds, O_CLOEXEC | O_NONBLOCK) == 0;
}

void notices_post(const struct notices *q, const struct news *n)
{
	struct buf line = { 0 };

	/* DEATH_LEFT withdraws an earlier address of this peer. */
	if (!q->open || n->what != HOOK_DEATH ||
	    strcmp(n->how, death_reason_name(DEATH_LEFT)) == 0)
		return;
	report_time(&line, clock_wall_ms());
	buf_fmt(&line, "  peer %s seems dead (%s); reporting it to the seeds\n",
		addr_text(&n->who.addr).s, n->how);
	if (!line.failed) /* shorter than PIPE_BUF, so it is never split */
		(void)!write(q->fds[1], line.data, line.len);
	buf_free(&line);
}

int notices_fd(const struct notices *q)
{
	return q->open ? q->fds[0] : -1;
}

void notices_take(const struct notices *q, struct buf *out)
{
	char part[512];
	ssize_t n;

	while (q->open && (n = read(q->fds[0], part, sizeof part)) > 0)
		buf_add(out, part, (size_t)n);
}

void notices_close(struct notices *q)
{
	if (!q->open)
		return;
	close(q->fds[0]);
	close(q->fds[1]);
	q->open = false;
}
