/* Makes seed, peer, deploy and the shared library late where a busy machine
 * does. tests/rules.mk links this file into them with INVARIANTS=yes.
 *
 * The commonest race in a test acts on a sign that comes before the step is
 * over: a file exists but is not synced, or a command runs but its timeout has
 * not begun. A random pause rarely hits that moment; these delays always do.
 * They apply if the variable SPTEST_LATE is not empty, as with `pytest --late`.
 */
#include "invariants/invariant.h"

#include "io/log/log.h"
#include "io/os/clock.h"
#include "io/os/spawn.h"
#include "io/os/thread.h"

#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/stat.h>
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
/* Longer than many late steps, and half of the usual deadline of a test. */
#define LOG_MS 15000
#define LOG_LOOK_MS 10

WRAP(cond_wait_until);
WRAP(log_open);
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

/* --- the log -------------------------------------------------------------- */

static char log_path[PATH_MAX]; /* empty unless its lines are held back */

/* Only the harness touches a log, and it passes `--log-dir logs`. Lines that go
 * to stderr too may have other readers. */
enum err __wrap_log_open(struct log **l, const struct log_options *o)
{
	if (is_late && strcmp(o->config->directory, "logs") == 0 &&
	    !o->mirror && getenv("JOURNAL_STREAM") == nullptr)
		(void)snprintf(log_path, sizeof log_path, "%s", o->path);
	return __real_log_open(l, o);
}

/* Returns 0 without a regular file. */
static int64_t log_touched_ns(void)
{
	struct stat st;

	if (stat(log_path, &st) != 0 || !S_ISREG(st.st_mode))
		return 0;
	return st.st_ctim.tv_sec * INT64_C(1000000000) + st.st_ctim.tv_nsec;
}

static bool is_log_thread(void)
{
	char name[16] = "";

	return prctl(PR_GET_NAME, name) == 0 && strcmp(name, "log") == 0;
}

/* The log's thread gathers lines until a test has looked for them, which it
 * shows by touching the file. So a test that looks only once misses them,
 * however late its other steps are, and one that waits loses no time. */
bool __wrap_cond_wait_until(struct cond *c, struct mutex *m,
			    int64_t deadline_ms) NEEDS(*m)
{
	int64_t touched_ns = is_late && is_log_thread() ? log_touched_ns() : 0;
	bool is_woken = __real_cond_wait_until(c, m, deadline_ms);

	while (!is_woken && touched_ns != 0 && log_touched_ns() == touched_ns &&
	       clock_ms() < deadline_ms + LOG_MS)
		is_woken =
			__real_cond_wait_until(c, m, clock_ms() + LOG_LOOK_MS);
	return is_woken;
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
