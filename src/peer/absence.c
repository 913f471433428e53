#include "peer/absence.h"

#include "io/os/clock.h"
#include "io/os/pool.h"
#include "values/machines.h"

#include <poll.h>
#include <stdlib.h>

#define FIRST_WAIT_MS 450
#define INTEREST_MS \
	600000 /* the census is repeated this long after a question */
#define PERIOD_MIN_MS 5000
#define PERIOD_MEMBER_MS 60 /* limits the load if all daemons are scraped */

struct absence {
	struct job job; /* must be first */
	const struct member *me;
	struct pool *pool;

	struct mutex mu; /* absence.mu, for the rest */
	struct cond counted;
	int64_t asked_ms, started_ms;
	bool running, tried, valid;
	struct snapshot list;
};

/* Returns whether there is still interest in another census. */
static bool go_on(struct absence *a, bool stopped)
{
	bool running;

	mutex_lock(&a->mu);
	running = a->running =
		!stopped && clock_ms() - a->asked_ms < INTEREST_MS;
	a->valid &= running;
	mutex_unlock(&a->mu);
	return running;
}

/* Takes a census, and returns the time until the next one. */
static int64_t count(struct absence *a)
{
	struct snapshot list;
	bool valid =
		machines_census(a->me, CENSUS_SEARCH, &list).status == VALUE_OK;
	int64_t period_ms = PERIOD_MEMBER_MS * (int64_t)list.count;

	mutex_lock(&a->mu);
	snapshot_free(&a->list);
	a->list = list;
	a->valid = valid;
	a->tried = true;
	cond_broadcast(&a->counted);
	mutex_unlock(&a->mu);
	return period_ms > PERIOD_MIN_MS ? period_ms : PERIOD_MIN_MS;
}

static void run(struct job *job, struct waker *w, bool stopped)
{
	struct absence *a = (void *)job;

	while (go_on(a, stopped)) {
		int64_t period_ms = count(a);

		stopped = waker_sleep(w, clock_ms() + period_ms) == ERR_STOPPED;
	}
}

/* Starts the census if need be. Returns whether the list is valid. */
static bool ask_locked(struct absence *a) NEEDS(a->mu)
{
	a->asked_ms = clock_ms();
	if (!a->running) {
		a->started_ms = a->asked_ms;
		a->tried = false;
		a->running = pool_submit(a->pool, &a->job) == ERR_OK;
	}
	while (a->running && !a->tried &&
	       cond_wait_until(&a->counted, &a->mu,
			       a->started_ms + FIRST_WAIT_MS))
		continue;
	return a->valid;
}

void absence_tell(struct absence *a, struct figures *f)
{
	const struct config_peer *c = &a->me->config->peer;
	size_t known = machines_count(a->me);
	/* clang-format off */
	struct figure all[] = {
	GAUGE("machines", "machines", "Known machines", known),
	GAUGE("machines_absent", "machines_absent", "Known machines that are no live member", 0),
	{ 0 }
	};
	/* clang-format on */

	mutex_lock(&a->mu);
	if (known > 0 && ask_locked(a))
		all[1].value = a->list.absent;
	else if (known > 0 || config_is_machine(c)) /* not known yet */
		all[1] = all[2];
	mutex_unlock(&a->mu);
	figures_add(f, all);
}

void absence_json(struct absence *a, struct buf *out)
{
	bool any = machines_count(a->me) > 0;

	mutex_lock(&a->mu);
	if (any && ask_locked(a))
		snapshot_array(out, &a->list, a->list.count);
	else
		buf_str(out, "[]");
	mutex_unlock(&a->mu);
}

enum err absence_new(struct absence **out, const struct member *me)
{
	struct absence *a = calloc(1, sizeof *a);

	if (a == NULL || pool_start(&a->pool, "absence", 1, 1) != ERR_OK) {
		free(a);
		return ERR_NOMEM;
	}
	a->job.run = run;
	a->me = me;
	mutex_init(&a->mu);
	cond_init(&a->counted);
	*out = a;
	return ERR_OK;
}

void absence_stop(struct absence *a)
{
	if (a == NULL)
		return;
	pool_stop(a->pool);
	while (pool_busy(a->pool) > 0)
		(void)poll(NULL, 0, 1);
}

void absence_free(struct absence *a)
{
	if (a == NULL)
		return;
	pool_stop(a->pool);
	pool_join(a->pool);
	snapshot_free(&a->list);
	cond_destroy(&a->counted);
	mutex_destroy(&a->mu);
	free(a);
}
