#include "member/embedded.h"

#include "io/clock.h"
#include "io/complain.h"
#include "member/address.h"
#include "member/hub.h"
#include "member/upkeep.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define LEAVE_MS 1000 /* for the good-byes */
#define POLL_MS 2

struct embedded {
	struct member member; /* first: callers hold a pointer to it */
	struct options options;
	struct upkeep upkeep;
	pthread_t keeper;
	bool has_keeper;
	int end_fd; /* eventfd: ends the keeper */
};

static void *keep(void *arg)
{
	struct embedded *m = arg;
	struct pollfd fds[1 + UPKEEP_FDS] = { { m->end_fd, POLLIN, 0 } };

	for (;;) {
		int wait_ms = upkeep_watch(&m->upkeep, fds + 1);

		if (poll(fds, 1 + UPKEEP_FDS, wait_ms) > 0 &&
		    fds[0].revents != 0)
			return NULL;
		upkeep_go_on(&m->upkeep);
	}
}

static int status_of(enum err e)
{
	if (e == ERR_OK)
		return EXIT_DONE;
	complain("peer: start: %s\n",
		 e == ERR_SYSTEM ? strerror(errno) : err_text(e));
	return EXIT_FAILED;
}

static int open_member(struct embedded *m)
{
	struct member *me = &m->member;
	struct places listen = { .n = 0 };
	struct node_options node = { 0 };
	int status = member_open(me, &m->options, &listen);

	if (status == EXIT_DONE)
		status = member_identify(me, &listen, &node);
	if (status == EXIT_DONE)
		status = status_of(hub_new(&me->hub, me, &node));
	return status;
}

static enum err start_threads(struct embedded *m)
{
	enum err e;

	m->end_fd = eventfd(0, EFD_CLOEXEC);
	if (m->end_fd < 0)
		return ERR_SYSTEM;
	e = member_start(&m->member);
	if (e == ERR_OK)
		e = server_start(m->member.server);
	if (e == ERR_OK)
		e = thread_start(&m->keeper, keep, m, "keeper");
	m->has_keeper = e == ERR_OK;
	return e;
}

int embedded_start(struct member **me, const struct options *o, struct sub *sub,
		   struct log *log)
{
	struct embedded *m = calloc(1, sizeof *m);
	int status;

	if (m == NULL)
		return status_of(ERR_NOMEM);
	m->options = *o;
	m->member.sub = sub;
	m->member.log = log;
	m->end_fd = -1;
	upkeep_init(&m->upkeep, &m->member, &m->options);
	status = open_member(m);
	if (status == EXIT_DONE)
		status = status_of(start_threads(m));
	if (status == EXIT_DONE)
		*me = &m->member;
	else
		embedded_end(&m->member);
	return status;
}

static void leave(struct member *me)
{
	int64_t deadline_ms = clock_ms() + LEAVE_MS;

	server_stop_listening(me->server);
	member_leave(me);
	while (member_busy(me) && clock_ms() < deadline_ms)
		poll(NULL, 0, POLL_MS);
	member_stop(me);
	member_join(me);
	memory_end(me);
}

void embedded_end(struct member *me)
{
	struct embedded *m = (struct embedded *)me;

	if (m == NULL)
		return;
	if (m->has_keeper) {
		(void)!eventfd_write(m->end_fd, 1);
		thread_join(m->keeper);
	}
	if (me->hub != NULL)
		leave(me);
	member_free(me);
	upkeep_end(&m->upkeep);
	if (m->end_fd >= 0)
		close(m->end_fd);
	free(m);
}
