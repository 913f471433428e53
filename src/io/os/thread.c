#include "io/os/thread.h"

#include "io/os/clock.h"
#include "io/os/guest.h"

#include <errno.h>
#include <link.h>
#include <locale.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define NAME_MAX_BYTES 16 /* what Linux keeps of a thread's name, with NUL */

/* Locks and conditions fail only when we misuse them: never go on then, also
 * not in a build without assert. */
static void must(int rc)
{
	if (rc != 0)
		abort();
}

void mutex_init(struct mutex *m)
{
	must(pthread_mutex_init(&m->m, NULL));
}

void mutex_destroy(struct mutex *m)
{
	must(pthread_mutex_destroy(&m->m));
}

void mutex_lock(struct mutex *m) UNCHECKED
{
	must(pthread_mutex_lock(&m->m));
}

void mutex_unlock(struct mutex *m) UNCHECKED
{
	must(pthread_mutex_unlock(&m->m));
}

void cond_init(struct cond *c)
{
	pthread_condattr_t attr;

	must(pthread_condattr_init(&attr));
	must(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC));
	must(pthread_cond_init(&c->c, &attr));
	pthread_condattr_destroy(&attr);
}

void cond_destroy(struct cond *c)
{
	must(pthread_cond_destroy(&c->c));
}

void cond_signal(struct cond *c)
{
	must(pthread_cond_signal(&c->c));
}

void cond_broadcast(struct cond *c)
{
	must(pthread_cond_broadcast(&c->c));
}

void cond_wait(struct cond *c, struct mutex *m)
{
	must(pthread_cond_wait(&c->c, &m->m));
}

bool cond_wait_until(struct cond *c, struct mutex *m, int64_t deadline_ms)
{
	struct timespec t;
	int rc;

	if (deadline_ms == INT64_MAX) {
		cond_wait(c, m);
		return true;
	}
	t = clock_monotonic_at(deadline_ms);
	rc = pthread_cond_timedwait(&c->c, &m->m, &t);
	if (rc == ETIMEDOUT)
		return false;
	must(rc);
	return true;
}

/* Set once, by inspect_process. */
static size_t tls_bytes;
static locale_t c_locale;

static int add_tls(struct dl_phdr_info *object, size_t size, void *ctx)
{
	(void)size;
	(void)ctx;
	for (size_t i = 0; i < object->dlpi_phnum; i++)
		if (object->dlpi_phdr[i].p_type == PT_TLS)
			tls_bytes += object->dlpi_phdr[i].p_memsz +
				     2 * object->dlpi_phdr[i].p_align;
	return 0;
}

/* glibc takes the program's thread-local data out of each thread's stack. */
static void inspect_process(void)
{
	dl_iterate_phdr(add_tls, NULL);
	c_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
}

struct start {
	void *(*run)(void *);
	void *arg;
	char name[NAME_MAX_BYTES];
};

/* A thread names itself: naming another one opens a file in /proc, which
 * fails just when descriptors are scarce. */
static void *begin(void *p)
{
	struct start s = *(struct start *)p;

	free(p);
	uselocale(c_locale);
	pthread_setname_np(pthread_self(), s.name);
	return s.run(s.arg);
}

/* Another program's signal handlers must not run on our small stacks, or under
 * our locks. Faults stay unblocked, so that its crash reports work. */
static int create(pthread_t *t, const pthread_attr_t *attr, struct start *s)
{
	static const int faults[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS };
	sigset_t blocked, before;
	int rc;

	if (!is_guest())
		return pthread_create(t, attr, begin, s);
	sigfillset(&blocked);
	for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++)
		sigdelset(&blocked, faults[i]);
	must(pthread_sigmask(SIG_BLOCK, &blocked, &before));
	rc = pthread_create(t, attr, begin, s);
	must(pthread_sigmask(SIG_SETMASK, &before, NULL));
	return rc;
}

enum err thread_start(pthread_t *t, void *(*run)(void *), void *arg,
		      const char *name)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct start *s = calloc(1, sizeof *s);
	pthread_attr_t attr;
	int rc;

	if (s == NULL)
		return ERR_SYSTEM;
	if (is_guest())
		must(pthread_once(&once, inspect_process));
	s->run = run;
	s->arg = arg;
	strncpy(s->name, name, sizeof s->name - 1);
	must(pthread_attr_init(&attr));
	must(pthread_attr_setstacksize(&attr, THREAD_STACK_BYTES + tls_bytes));
	rc = create(t, &attr, s);
	pthread_attr_destroy(&attr);
	if (rc != 0) {
		free(s);
		errno = rc;
		return ERR_SYSTEM;
	}
	return ERR_OK;
}

void thread_join(pthread_t t)
{
	must(pthread_join(t, NULL));
}
