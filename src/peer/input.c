#include "peer/input.h"

#include "io/files.h"
#include "peer/input_impl.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/eventfd.h>

static void *run_input(void *arg)
{
	struct input *in = arg;

	if (in->peer->options->trace)
		run_trace(in);
	else if (in->peer->options->send)
		run_send(in);
	else
		run_prompt(in);
	return NULL;
}

static void input_free(struct input *in)
{
	if (in->read_fd != in->fd)
		close(in->read_fd);
	if (in->wake_fd >= 0)
		close(in->wake_fd);
	buf_free(&in->buf);
	free(in);
}

enum err input_start(struct input **out, struct peer *p)
{
	struct input *in = calloc(1, sizeof *in);
	enum err e = ERR_SYSTEM;

	if (in == NULL)
		return ERR_NOMEM;
	in->peer = p;
	in->fd = p->in_fd;
	in->read_fd = stream_twin(p->in_fd, O_RDONLY);
	if (in->read_fd < 0)
		in->read_fd = in->fd;
	in->typed = isatty(p->in_fd);
	in->is_job = in->typed && tcgetpgrp(p->in_fd) >= 0;
	in->terminal = in->typed && isatty(p->out_fd);
	in->wake_fd = eventfd(0, EFD_CLOEXEC);
	if (in->wake_fd >= 0)
		e = thread_start(&in->thread, run_input, in, "input");
	if (e == ERR_OK)
		*out = in;
	else
		input_free(in);
	return e;
}

void input_stop(struct input *in)
{
	(void)!eventfd_write(in->wake_fd, 1);
}

bool input_busy(const struct input *in)
{
	return in->peer->options->send && !atomic_load(&in->sent);
}

bool input_join(struct input *in)
{
	bool in_send = in->peer->options->send, all;

	thread_join(in->thread);
	all = in->unsent == 0 && in->refused == 0 && !in->untaken &&
	      !in->broken;
	if (in->unsent > 0)
		complain("peer: %llu %s%s not published\n",
			 (unsigned long long)in->unsent,
			 in->peer->given != NULL ? "message" : "line",
			 in->unsent == 1 ? "" : "s");
	if (in->untaken || in->unproven)
		complain("peer: no neighbor said that it has all messages\n");
	input_free(in);
	return all || !in_send;
}
