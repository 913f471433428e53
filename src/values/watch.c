/* Tells callers how things stand, and wakes those that wait for a change. */
#include "values/values_impl.h"

#include <sys/eventfd.h>
#include <utlist.h>

void values_watch(struct values *v, struct value_watch *w)
{
	mutex_lock(&v->mu);
	if (w->prev == NULL)
		DL_APPEND(v->watches, w);
	mutex_unlock(&v->mu);
}

static void remove_locked(struct values *v, struct value_watch *w) NEEDS(v->mu)
{
	DL_DELETE(v->watches, w);
	w->prev = NULL;
}

void values_unwatch(struct values *v, struct value_watch *w)
{
	mutex_lock(&v->mu);
	if (w->prev != NULL)
		remove_locked(v, w);
	mutex_unlock(&v->mu);
}

void values_notify(void *values)
{
	struct values *v = values;

	mutex_lock(&v->mu);
	while (v->watches != NULL) {
		struct value_watch *w = v->watches;

		remove_locked(v, w);
		w->wake(w->ctx);
	}
	mutex_unlock(&v->mu);
}

void values_wake_fd(void *fd)
{
	(void)!eventfd_write(*(int *)fd, 1);
}

void values_wake(struct values *v)
{
	values_wake_fd(&v->wake_fd);
}

struct value_outlook values_outlook(struct values *v)
{
	enum disk_state disk = v->failing ? DISK_FAILING : DISK_WORKING;

	return hub_value_outlook(v->me->hub, v->persistent ? disk : DISK_NONE);
}
