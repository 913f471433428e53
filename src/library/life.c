/* Making, starting and ending a handle. */
#include "library/life.h"

#include "io/os/clock.h"
#include "io/os/complain.h"
#include "io/os/files.h"
#include "library/events.h"
#include "library/failure.h"
#include "library/log_function.h"
#include "library/messages.h"
#include "library/open_handles.h"
#include "library/resume.h"
#include "library/setup.h"
#include "member/embedded.h"
#include "seed/embedded.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>

/* Both count from the start of the last flush. Closing takes 0.2 s more. */
#define LAST_FLUSH_MS 1600
#define LEFT_MS 1750
#define TASKS_MS 100 /* for stopped tasks to return */

unsigned seedpeer_version(void)
{
	char *at;
	unsigned long major = strtoul(SEEDPEER_VERSION, &at, 10);
	unsigned long minor = strtoul(at + 1, &at, 10);
	unsigned long patch = strtoul(at + 1, NULL, 10);

	return (unsigned)(major * 10000 + minor * 100 + patch);
}

seedpeer *seedpeer_new(void)
{
	seedpeer *p = calloc(1, sizeof *p);

	if (p == NULL) {
		(void)failure_of(ERR_NOMEM);
		return NULL;
	}
	setup_init(&p->setup);
	p->references = 1;
	return p;
}

static int configure(seedpeer *p)
{
	struct log_options log = { .path = "",
				   .config = &p->options.config.log,
				   .take = log_function_call,
				   .ctx = p };
	struct buf warnings = { 0 };
	int rc = setup_read(&p->setup, &p->options, &warnings);

	if (rc == 0 && p->setup.log_take != NULL)
		rc = failure_of(log_open(&p->parts.log, &log));
	if (rc == 0 && warnings.len > 0)
		log_warn(p->parts.log, "config", "%s", buf_said(&warnings));
	buf_free(&warnings);
	return rc;
}

/* The seed starts first, so that it answers the member's first question. */
static int start_member(seedpeer *p)
{
	struct parts *parts = &p->parts;
	struct complaint said = { .text = "" };
	int status = EXIT_DONE;

	complain_into(&said);
	if (p->setup.seed != NULL)
		status = embedded_seed_start(&parts->seed, &p->options.config,
					     p->setup.seed, parts->log);
	if (status == EXIT_DONE)
		status = embedded_start(&parts->member, &p->options,
					resume_as_member, p);
	complain_into(NULL);
	if (status == EXIT_CONFIG)
		return failure_said(EINVAL, said.text);
	if (status != EXIT_DONE)
		return failure_said(said.error != 0 ? said.error : EIO,
				    said.text);
	if (said.text[0] != '\0')
		log_warn(parts->log, "start", "%s", said.text);
	return 0;
}

static bool join(void *ctx)
{
	seedpeer *p = ctx;

	if (start_member(p) == 0)
		return true;
	log_warn(p->parts.log, "start", "%s", seedpeer_error());
	return false;
}

static void leave(void *ctx)
{
	seedpeer *p = ctx;

	embedded_end(&p->parts.member);
}

static void notify(void *ctx, enum notice what, const char *text)
{
	seedpeer *p = ctx;

	log_warn(p->parts.log, "daemon", "%s", text);
	if (what != NOTICE_IGNORED && p->options.receive)
		events_cut_off(p->parts.events, text);
}

static int attach_or_join(seedpeer *p)
{
	struct buf why = { 0 };
	enum err e = endpoint_choose(p->parts.endpoint, &why);
	int rc;

	if (e == ERR_NOT_FOUND)
		rc = start_member(p);
	else if (e == ERR_OK)
		rc = resume_as_client(p);
	else if (e == ERR_REFUSED || e == ERR_TIMEOUT)
		rc = failure_said(e == ERR_REFUSED ? EACCES : ETIMEDOUT,
				  buf_said(&why));
	else
		rc = failure_of(e);
	buf_free(&why);
	return rc;
}

/* The log function's context may be gone by now. */
static void *flush_for_exit(void *handle)
{
	seedpeer *p = handle;

	if (life_last_flush(p) < 0)
		failure_print("flush at exit", seedpeer_error());
	p->exit_pending = false;
	life_release(p);
	return NULL;
}

void life_begin_exit(seedpeer *p)
{
	life_retain(p);
	p->exit_pending = true;
	(void)!eventfd_write(p->parts.exit_fd, 1);
}

static void *supervise(void *handle)
{
	struct parts *parts = &((seedpeer *)handle)->parts;
	struct pollfd fds[2 + ENDPOINT_FDS] = { { parts->end_fd, POLLIN, 0 },
						{ parts->exit_fd, POLLIN, 0 } };
	pthread_t flusher;

	for (;;) {
		int wait_ms = endpoint_watch(parts->endpoint, fds + 2);

		wait_ms = clock_sooner(wait_ms, resume_tend(parts));
		if (poll(fds, 2 + ENDPOINT_FDS, wait_ms) > 0 &&
		    fds[0].revents != 0)
			return NULL;
		if (fds[1].revents != 0) {
			fds[1] = (struct pollfd){ .fd = -1 };
			if (thread_start(&flusher, flush_for_exit, handle,
					 "exit") == ERR_OK)
				pthread_detach(flusher);
		}
		endpoint_tend(parts->endpoint, fds + 2);
	}
}

static int start_supervisor(seedpeer *p)
{
	struct parts *parts = &p->parts;
	enum err e = ERR_SYSTEM;

	parts->end_fd = eventfd(0, EFD_CLOEXEC);
	parts->exit_fd = eventfd(0, EFD_CLOEXEC);
	if (parts->end_fd >= 0 && parts->exit_fd >= 0) {
		endpoint_start(parts->endpoint, parts->end_fd);
		e = thread_start(&parts->supervisor, supervise, p,
				 "supervisor");
	}
	parts->has_supervisor = e == ERR_OK;
	if (e != ERR_OK) {
		files_close(parts->end_fd);
		files_close(parts->exit_fd);
	}
	return failure_of(e);
}

static int start_parts(seedpeer *p)
{
	const struct options *o = &p->options;
	struct parts *parts = &p->parts;
	struct endpoint_options eo = { .options = o,
				       .upkeep = &parts->upkeep,
				       .join = join,
				       .leave = leave,
				       .notify = notify,
				       .ctx = p,
				       .cancel = &p->stopped };
	int rc;

	parts->events = events_new(o);
	if (parts->events == NULL)
		return failure_of(ERR_SYSTEM);
	parts->member.sub = o->receive ? events_sub(parts->events) : NULL;
	parts->member.log = parts->log;
	upkeep_init(&parts->upkeep, &parts->member, o);
	parts->endpoint = endpoint_new(&eo);
	if (parts->endpoint == NULL)
		return failure_of(ERR_SYSTEM);
	rc = attach_or_join(p);
	return rc < 0 ? rc : start_supervisor(p);
}

static void stop_parts(const struct parts *parts)
{
	if (parts->endpoint != NULL)
		endpoint_stop(parts->endpoint);
	if (parts->events != NULL)
		events_stop(parts->events);
}

static void end_parts(struct parts *parts, int64_t deadline_ms)
{
	stop_parts(parts);
	if (parts->has_supervisor) {
		(void)!eventfd_write(parts->end_fd, 1);
		thread_join(parts->supervisor);
		files_close(parts->exit_fd);
		files_close(parts->end_fd);
	}
	endpoint_free(parts->endpoint);
	embedded_end_by(&parts->member, deadline_ms);
	upkeep_end(&parts->upkeep);
	embedded_seed_end(parts->seed);
	resume_free(parts->resume);
	events_free(parts->events);
	log_close(parts->log);
	*parts = (struct parts){ 0 };
}

int seedpeer_start(seedpeer *p)
{
	int rc = handle_check_new(p);

	if (rc < 0)
		return rc;
	rc = handle_prepare();
	if (rc == 0)
		rc = configure(p);
	if (rc == 0)
		rc = start_parts(p);
	if (rc < 0) {
		end_parts(&p->parts, INT64_MAX);
		return rc;
	}
	handle_mark_started(p);
	open_handles_add(p);
	if (atomic_load(&p->stopped)) /* before there were parts to stop */
		stop_parts(&p->parts);
	return 0;
}

void seedpeer_stop(seedpeer *p)
{
	int saved = errno;

	/* A child shares the descriptors, and would wake its parent. */
	if (p == NULL || handle_is_inherited(p))
		return;
	atomic_store(&p->stopped, true);
	if (atomic_load(&p->started))
		stop_parts(&p->parts);
	errno = saved;
}

int life_last_flush(seedpeer *p)
{
	int64_t unset = 0;

	atomic_compare_exchange_strong(&p->ending_ms, &unset, clock_ms());
	if (!atomic_load(&p->has_sent))
		return 0;
	return messages_last_flush(p, p->ending_ms + LAST_FLUSH_MS);
}

void life_retain(seedpeer *p)
{
	p->references++;
}

void life_release(seedpeer *p)
{
	if (--p->references > 0)
		return;
	open_handles_remove(p); /* an abandoned start may have added it */
	atomic_store(&p->started, false);
	end_parts(&p->parts, p->ending_ms + LEFT_MS);
	log_function_remove(p);
	setup_free(&p->setup);
	free(p);
}

/* A task that hangs, as in a name look-up, frees the handle later. */
static void wait_for_tasks(seedpeer *p)
{
	int64_t deadline_ms = clock_ms() + TASKS_MS;

	while (p->references > 1 && clock_ms() < deadline_ms)
		poll(NULL, 0, 1);
	if (p->references == 1)
		return;
	while (log_function_mute(p))
		poll(NULL, 0, 1);
}

/* Uses stderr only if the program has no other way to learn of the loss. */
static void flush_for_free(seedpeer *p)
{
	bool warned = p->warned;

	if (life_last_flush(p) == 0)
		return;
	if (p->parts.log != NULL && p->setup.log_level >= LOG_WARN)
		log_warn(p->parts.log, "stop", "%s", seedpeer_error());
	else if (!warned)
		failure_print("last flush", seedpeer_error());
}

void seedpeer_free(seedpeer *p)
{
	/* In a child the locks may be held by threads that it does not have. */
	if (p == NULL || handle_is_inherited(p))
		return;
	seedpeer_stop(p);
	flush_for_free(p);
	open_handles_remove(p);
	wait_for_tasks(p);
	life_release(p);
}
