#include "member/embedded.h"

#include "io/os/clock.h"
#include "io/os/complain.h"
#include "member/address.h"
#include "member/hub.h"

#include <errno.h>
#include <poll.h>
#include <string.h>

#define LEAVE_MS 1000 /* for the good-byes */
#define POLL_MS 2

static int status_of(enum err e)
{
	if (e == ERR_OK)
		return EXIT_DONE;
	complain("peer: start: %s\n",
		 e == ERR_SYSTEM ? strerror(errno) : err_text(e));
	return EXIT_FAILED;
}

int embedded_start(struct member *me, const struct options *o,
		   embedded_prepare *prepare, void *ctx)
{
	struct places listen = { .n = 0 };
	struct node_options node = { 0 };
	int status = member_open(me, o, &listen);

	if (status == EXIT_DONE)
		status = member_identify(me, &listen, &node);
	if (status == EXIT_DONE)
		status = prepare(ctx, &node);
	if (status == EXIT_DONE)
		status = status_of(hub_new(&me->hub, me, &node));
	if (status == EXIT_DONE)
		status = status_of(member_start(me));
	if (status == EXIT_DONE)
		status = status_of(server_start(me->server));
	if (status != EXIT_DONE)
		embedded_end(me);
	return status;
}

static void leave(struct member *me, int64_t limit_ms)
{
	int64_t deadline_ms = clock_ms() + LEAVE_MS;

	if (limit_ms < deadline_ms)
		deadline_ms = limit_ms;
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
	embedded_end_by(me, INT64_MAX);
}

void embedded_end_by(struct member *me, int64_t deadline_ms)
{
	if (me->hub != NULL)
		leave(me, deadline_ms);
	member_free(me);
}
