#include "io/os/thread.h"

#include "sockets.h"

#include <signal.h>

struct seen {
	char name[16];
	size_t stack_bytes;
	bool usr1_blocked;
};

static void *look_at_myself(void *arg)
{
	struct seen *s = arg;
	pthread_attr_t attr;
	sigset_t mask;

	pthread_getname_np(pthread_self(), s->name, sizeof s->name);
	if (pthread_getattr_np(pthread_self(), &attr) == 0) {
		pthread_attr_getstacksize(&attr, &s->stack_bytes);
		pthread_attr_destroy(&attr);
	}
	pthread_sigmask(SIG_BLOCK, NULL, &mask);
	s->usr1_blocked = sigismember(&mask, SIGUSR1) == 1;
	return NULL;
}

/* A name that is too long is cut. */
TEST(a_thread_has_its_name_a_small_stack_and_the_blocked_signals)
{
	static const char *const names[] = { "reader", "a-name-of-more-than-15",
					     "a-name-of-more-" };
	sigset_t usr1;

	sigemptyset(&usr1);
	sigaddset(&usr1, SIGUSR1);
	for (int i = 0; i < 2; i++) {
		struct seen s = { 0 };
		pthread_t t;

		pthread_sigmask(i ? SIG_BLOCK : SIG_UNBLOCK, &usr1, NULL);
		assert_ok(thread_start(&t, look_at_myself, &s, names[i]));
		thread_join(t);
		assert_string_equal(s.name, names[2 * i]);
		assert_true(s.stack_bytes >= THREAD_STACK_BYTES);
		assert_true(s.stack_bytes < 16 * THREAD_STACK_BYTES);
		assert_int_equal(s.usr1_blocked, i);
	}
	pthread_sigmask(SIG_UNBLOCK, &usr1, NULL);
}

struct counter {
	struct mutex mu;
	struct cond changed;
	int value;
};

static void *add_many(void *arg)
{
	struct counter *c = arg;

	for (int i = 0; i < 10000; i++) {
		mutex_lock(&c->mu);
		c->value++;
		cond_signal(&c->changed);
		mutex_unlock(&c->mu);
	}
	return NULL;
}

TEST(a_lock_keeps_threads_apart_and_a_wait_ends)
{
	struct counter c = { .value = 0 };
	int64_t start_ms = clock_ms();
	pthread_t t[4];

	mutex_init(&c.mu);
	cond_init(&c.changed);
	mutex_lock(&c.mu);
	while (cond_wait_until(&c.changed, &c.mu, start_ms + 30))
		;
	assert_true(clock_ms() >= start_ms + 29);
	assert_false(cond_wait_until(&c.changed, &c.mu, start_ms));
	assert_false(cond_wait_until(&c.changed, &c.mu, -5));
	for (size_t i = 0; i < COUNT_OF(t); i++)
		assert_ok(thread_start(&t[i], add_many, &c, "adder"));
	while (c.value < 20000)
		assert_true(cond_wait_until(&c.changed, &c.mu, INT64_MAX));
	while (c.value < 40000)
		cond_wait(&c.changed, &c.mu);
	mutex_unlock(&c.mu);
	for (size_t i = 0; i < COUNT_OF(t); i++)
		thread_join(t[i]);
	assert_int_equal(c.value, 40000);
	cond_destroy(&c.changed);
	mutex_destroy(&c.mu);
}
