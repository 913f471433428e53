/* Making, starting and ending a handle. */
#include "io/clock.h"
#include "io/complain.h"
#include "library/events.h"
#include "library/failure.h"
#include "library/setup.h"
#include "member/embedded.h"
#include "seed/embedded.h"

#include <errno.h>
#include <stdlib.h>

#define LAST_FLUSH_MS 600 /* leaving takes up to 1.2 s more */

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

	if (p == NULL)
		(void)failure_of(ERR_NOMEM);
	else
		setup_init(&p->setup);
	return p;
}

static int configure(seedpeer *p)
{
	struct log_options log = { .path = "",
				   .config = &p->options.config.log,
				   .take = p->setup.log_take,
				   .ctx = p->setup.log_ctx };
	struct buf warnings = { 0 };
	int rc = setup_read(&p->setup, &p->options, &warnings);

	if (rc == 0 && log.take != NULL)
		rc = failure_of(log_open(&p->parts.log, &log));
	if (rc == 0 && warnings.len > 0)
		log_warn(p->parts.log, "config", "%s", buf_said(&warnings));
	buf_free(&warnings);
	return rc;
}

/* The seed starts first, so that it answers the member's first question. */
static int start_member(seedpeer *p, struct sub *sub)
{
	struct parts *parts = &p->parts;
	struct complaint said = { .text = "" };
	int status = EXIT_DONE;

	complain_into(&said);
	if (p->setup.seed != NULL)
		status = embedded_seed_start(&parts->seed, &p->options.config,
					     p->setup.seed, parts->log);
	if (status == EXIT_DONE)
		status = embedded_start(&parts->member, &p->options, sub,
					parts->log);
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

static int attach_or_join(seedpeer *p, struct sub *sub)
{
	struct buf why = { 0 };
	enum err e = endpoint_attach(p->parts.endpoint, &why);
	int rc;

	if (e == ERR_NOT_FOUND)
		rc = start_member(p, sub);
	else if (e == ERR_REFUSED)
		rc = failure_said(EACCES, buf_said(&why));
	else
		rc = failure_of(e);
	buf_free(&why);
	return rc;
}

static int start_parts(seedpeer *p)
{
	const struct options *o = &p->options;
	struct parts *parts = &p->parts;
	struct endpoint_options eo = { .options = o, .log = parts->log };
	int rc;

	parts->events = events_new(o);
	if (parts->events == NULL)
		return failure_of(ERR_SYSTEM);
	eo.sub = events_sub(parts->events);
	parts->endpoint = endpoint_new(&eo);
	if (parts->endpoint == NULL)
		return failure_of(ERR_SYSTEM);
	rc = attach_or_join(p, o->receive ? eo.sub : NULL);
	if (rc < 0)
		return rc;
	return failure_of(endpoint_start(parts->endpoint, parts->member));
}

static void stop_parts(const struct parts *parts)
{
	if (parts->endpoint != NULL)
		endpoint_stop(parts->endpoint);
	if (parts->events != NULL)
		events_stop(parts->events);
}

static void end_parts(struct parts *parts)
{
	stop_parts(parts);
	endpoint_free(parts->endpoint);
	embedded_end(parts->member);
	embedded_seed_end(parts->seed);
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
		end_parts(&p->parts);
		return rc;
	}
	handle_mark_started(p);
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

void seedpeer_free(seedpeer *p)
{
	/* In a child the locks may be held by threads that it does not have. */
	if (p == NULL || handle_is_inherited(p))
		return;
	atomic_store(&p->started, false);
	if (atomic_load(&p->has_sent))
		(void)!endpoint_flush(p->parts.endpoint,
				      clock_ms() + LAST_FLUSH_MS);
	end_parts(&p->parts);
	setup_free(&p->setup);
	free(p);
}
