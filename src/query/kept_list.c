#include "query/kept_list.h"

#include "io/os/thread.h"

static struct mutex mu = { PTHREAD_MUTEX_INITIALIZER }; /* kept.mu */
static struct snapshot kept[2];
static int64_t kept_ms[2];

/* Returns false when out of memory, or if there are no members. */
static bool copy(struct snapshot *to, const struct snapshot *from)
{
	struct buf members = { 0 };

	buf_add(&members, from->members,
		(from->count + from->absent) * sizeof *from->members);
	*to = members.failed ? (struct snapshot){ 0 } : *from;
	to->members = (void *)members.data;
	return to->members != NULL;
}

void kept_list_put(bool all, const struct snapshot *list, int64_t begun_ms)
{
	mutex_lock(&mu);
	if (begun_ms >= kept_ms[all]) {
		snapshot_free(&kept[all]);
		(void)copy(&kept[all], list);
		kept_ms[all] = begun_ms;
	}
	mutex_unlock(&mu);
}

bool kept_list_get(bool all, struct snapshot *out)
{
	bool found;

	mutex_lock(&mu);
	found = copy(out, &kept[all]);
	mutex_unlock(&mu);
	return found;
}
