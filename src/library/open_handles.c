#include "library/open_handles.h"

static struct mutex mu = { PTHREAD_MUTEX_INITIALIZER }; /* exit.mu */
static seedpeer *handles;

static void forget_in_child(void)
{
	mutex_init(&mu);
	handles = NULL;
}

__attribute__((constructor)) static void watch_forks(void)
{
	(void)pthread_atfork(NULL, NULL, forget_in_child);
}

void open_handles_add(seedpeer *p)
{
	mutex_lock(&mu);
	p->next_open = handles;
	handles = p;
	mutex_unlock(&mu);
}

void open_handles_remove(seedpeer *p)
{
	seedpeer **at = &handles;

	mutex_lock(&mu);
	while (*at != NULL && *at != p)
		at = &(*at)->next_open;
	if (*at != NULL)
		*at = p->next_open;
	mutex_unlock(&mu);
}

void open_handles_visit(void (*visit)(seedpeer *first))
{
	mutex_lock(&mu);
	visit(handles);
	mutex_unlock(&mu);
}
