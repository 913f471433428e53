#include "library/log_function.h"

#include <utlist.h>

static struct mutex mu = { PTHREAD_MUTEX_INITIALIZER }; /* taker.mu */
static seedpeer *handles; /* the handles with a log function */

/* Forgets the calls of the parent's log threads, which a child lacks. */
static void reset_in_child(void)
{
	mutex_init(&mu);
	for (seedpeer *p = handles; p != NULL; p = p->next_logging)
		p->in_log_function = false;
}

__attribute__((constructor)) static void watch_forks(void)
{
	(void)pthread_atfork(NULL, NULL, reset_in_child);
}

void log_function_set(seedpeer *p, log_taker *take, void *ctx)
{
	log_function_remove(p);
	p->setup.log_take = take;
	p->setup.log_ctx = ctx;
	p->muted = false;
	if (take == NULL)
		return;
	mutex_lock(&mu);
	LL_PREPEND2(handles, p, next_logging);
	mutex_unlock(&mu);
}

/* Holds no lock during the call, which may never return: an interpreter that
 * shuts down terminates the threads that are inside it. */
void log_function_call(void *handle, int level, const char *line)
{
	seedpeer *p = handle;

	p->in_log_function = true; /* before the check, for log_function_mute */
	if (!p->muted)
		p->setup.log_take(p->setup.log_ctx, level, line);
	p->in_log_function = false;
}

bool log_function_mute(seedpeer *p)
{
	p->muted = true;
	return p->in_log_function;
}

bool log_function_mute_all(log_taker *take)
{
	bool busy = false;

	mutex_lock(&mu);
	for (seedpeer *p = handles; p != NULL; p = p->next_logging)
		if (p->setup.log_take == take && log_function_mute(p))
			busy = true;
	mutex_unlock(&mu);
	return busy;
}

void log_function_remove(seedpeer *p)
{
	mutex_lock(&mu);
	if (handles != NULL)
		LL_DELETE2(handles, p, next_logging);
	mutex_unlock(&mu);
}
