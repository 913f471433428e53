/* Makes seed, peer, deploy and the shared library late where a busy machine
 * does. tests/rules.mk links this file into them with INVARIANTS=yes.
 *
 * The commonest race in a test acts on a sign that comes before the step is
 * over: a file exists but is not synced, or a command runs but its timeout has
 * not begun. A random pause rarely hits that moment; these delays always do.
 * They apply if the variable SPTEST_LATE is not empty, as with `pytest --late`.
 */
#include "invariants/invariant.h"

#include "io/os/spawn.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

/* Each sync outlasts the 100 ms between two reports of progress, so that a
 * client always sees the state before it. */
#define SYNC_MIN_MS 120
#define SYNC_MAX_MS 200
/* Long enough for the command to run, and for a test to act on its output. */
#define SPAWN_MS 300
/* Shorter, because each connection starts a thread. */
#define THREAD_MAX_MS 20

WRAP(pthread_create);
WRAP(pthread_sigmask);
WRAP(spawn_run);

typedef int sync_function(int fd);

static bool is_late;
static sync_function *next_fsync, *next_fdatasync, *next_syncfs;

/* Returns the function that callers would get without `ours`: that of a
 * preloaded shim, or else that of libc. The library hides `ours`, and
 * RTLD_NEXT would skip the shims there. */
static sync_function *find_next(const char *name, sync_function *ours)
{
	sync_function *first = dlsym(RTLD_DEFAULT, name);

	if (first != ours)
		return first;
	return dlsym(RTLD_NEXT, name);
}

__attribute__((constructor)) static void prepare(void)
{
	const char *setting = getenv("SPTEST_LATE");

	is_late = setting != NULL && *setting != '\0';
	next_fsync = find_next("fsync", fsync);
	next_fdatasync = find_next("fdatasync", fdatasync);
	next_syncfs = find_next("syncfs", syncfs);
}

static void delay(long ms)
{
	struct timespec left = { ms / 1000, ms % 1000 * 1000000 };
	int error = errno;

	while (nanosleep(&left, &left) != 0 && errno == EINTR)
		continue;
	errno = error;
}

static void delay_between(long min_ms, long max_ms)
{
	uint16_t random;

	INVARIANT(getrandom(&random, sizeof random, 0) == sizeof random);
	delay(min_ms + random % (max_ms - min_ms));
}

/* --- syncs ---------------------------------------------------------------- */

static int sync_late(sync_function *next, int fd)
{
	if (is_late)
		delay_between(SYNC_MIN_MS, SYNC_MAX_MS);
	return next(fd);
}

/* These replace libc's functions instead of wrapping them, so that the calls of
 * SQLite, which is a shared library, arrive here too. */
int fsync(int fd)
{
	return sync_late(next_fsync, fd);
}

int fdatasync(int fildes)
{
	return sync_late(next_fdatasync, fildes);
}

int syncfs(int fd)
{
	return sync_late(next_syncfs, fd);
}

/* --- commands ------------------------------------------------------------- */

static _Thread_local bool is_spawning;

enum err __wrap_spawn_run(const struct spawn *s, struct spawn_end *end)
{
	enum err result;

	is_spawning = true;
	result = __real_spawn_run(s, end);
	is_spawning = false;
	return result;
}

/* vfork cannot be wrapped, because the child would return through the wrapper's
 * stack frame. The parent's next call restores its signal mask. */
int __wrap_pthread_sigmask(int how, const sigset_t *set, sigset_t *old)
{
	int result = __real_pthread_sigmask(how, set, old);

	if (is_late && is_spawning && old == NULL) {
		is_spawning = false;
		delay(SPAWN_MS);
	}
	return result;
}

/* --- threads -------------------------------------------------------------- */

struct late_start {
	void *(*run)(void *);
	void *argument;
};

static void *start_late(void *allocated)
{
	struct late_start start = *(struct late_start *)allocated;

	free(allocated);
	delay_between(0, THREAD_MAX_MS);
	return start.run(start.argument);
}

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes,
			  void *(*run)(void *), void *argument)
{
	struct late_start *start;
	int error;

	if (!is_late)
		return __real_pthread_create(thread, attributes, run, argument);
	start = malloc(sizeof *start);
	if (start == NULL)
		return EAGAIN;
	*start = (struct late_start){ run, argument };
	error = __real_pthread_create(thread, attributes, start_late, start);
	if (error != 0)
		free(start);
	return error;
}
