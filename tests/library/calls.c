/* usage: calls SCENE
 * Plays one scene in the network of ./config.ini. */
#include "check.h"

#include <dirent.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/wait.h>

static seedpeer *start_with(const char *key, const char *value)
{
	seedpeer *p = seedpeer_new();

	OK(seedpeer_set(p, key, value));
	OK(seedpeer_start(p));
	return p;
}

static seedpeer *start(void)
{
	return start_with("receive", "yes");
}

static const struct seedpeer_event *next(seedpeer *p)
{
	const struct seedpeer_event *e;

	OK(seedpeer_receive(p, &e, PATIENCE_MS));
	CHECK(e->kind == SEEDPEER_MESSAGE);
	return e;
}

static void pass(seedpeer *from, seedpeer *to, const char *data, size_t size)
{
	const struct seedpeer_event *e;

	OK(seedpeer_send(from, NULL, size > 0 ? data : NULL, size));
	e = next(to);
	CHECK(e->size == size && memcmp(e->data, data, size + 1) == 0);
	seedpeer_release(e);
}

static bool is_readable(seedpeer *p, int wait_ms)
{
	return poll(&(struct pollfd){ seedpeer_fd(p), POLLIN, 0 }, 1,
		    wait_ms) == 1;
}

static void talk(void)
{
	static char largest[65536 + 1];
	seedpeer *a = start(), *b = start();
	const struct seedpeer_event *e, *none;
	char *json;

	pass(a, b, "\0\xff\n", 3);
	pass(b, a, "", 0);
	pass(a, b, largest, sizeof largest - 1);
	CHECK(!is_readable(b, 0));
	OK(seedpeer_send(a, NULL, "last", 4));
	OK(seedpeer_flush(a, -1));
	CHECK(is_readable(b, PATIENCE_MS));
	OK(seedpeer_receive(b, &e, 0));
	FAILS(seedpeer_receive(a, &none, 5), ETIMEDOUT, "timed out");
	FAILS(seedpeer_ask(a, "dance", &json), EINVAL,
	      "unknown command: dance");
	OK(seedpeer_ask(a, "status", &json));
	OK(seedpeer_flush(b, -1)); /* only a can acknowledge b's message */
	seedpeer_free(a);
	seedpeer_free(b);
	CHECK(*e->origin != '\0' && strstr(json, e->origin) != NULL);
	CHECK(strcmp(e->data, "last") == 0 && e->key == NULL && e->time_ms > 0);
	seedpeer_release(e);
	free(json);
}

#define THREADS 3
#define EACH 3000

static atomic_int numbers;
static atomic_bool seen[THREADS * EACH];

static void *send_numbers(void *p)
{
	for (int i = 0; i < EACH; i++) {
		int number = numbers++;

		OK(seedpeer_send(p, NULL, &number, sizeof number));
	}
	OK(seedpeer_flush(p, -1));
	return NULL;
}

static void *receive_numbers(void *p)
{
	for (int i = 0; i < EACH; i++) {
		const struct seedpeer_event *e = next(p);

		CHECK(!atomic_exchange(&seen[*(const int *)e->data], true));
		seedpeer_release(e);
	}
	return NULL;
}

static void *wait_for_stop(void *p)
{
	const struct seedpeer_event *e;

	FAILS(seedpeer_receive(p, &e, -1), ECANCELED, "stopped");
	return NULL;
}

static void threads(void)
{
	seedpeer *a = start(), *b = start();
	pthread_t t[THREADS][3];

	for (int i = 0; i < THREADS; i++) {
		OK(pthread_create(&t[i][0], NULL, wait_for_stop, a));
		OK(pthread_create(&t[i][1], NULL, send_numbers, a));
		OK(pthread_create(&t[i][2], NULL, receive_numbers, b));
	}
	for (int i = 0; i < THREADS; i++)
		OK(pthread_join(t[i][1], NULL) | pthread_join(t[i][2], NULL));
	seedpeer_stop(a);
	for (int i = 0; i < THREADS; i++)
		OK(pthread_join(t[i][0], NULL));
	CHECK(is_readable(a, 0));
	FAILS(seedpeer_send(a, NULL, "x", 1), ECANCELED, "stopped");
	seedpeer_free(a);
	seedpeer_free(b);
}

/* Ten times what the queue holds: each message comes or is reported, once. */
static void slow(void)
{
	static char text[1000];
	seedpeer *a = start(), *b = start_with("gossip.max_output", "1M");
	const struct seedpeer_event *e;
	int left = THREADS * EACH;

	memset(text, 'x', sizeof text);
	pass(a, b, "first", 5);
	for (int i = 0; i < left; i++)
		OK(seedpeer_send(a, NULL, text, sizeof text));
	OK(seedpeer_flush(a, -1));
	while (left > 0) {
		OK(seedpeer_receive(b, &e, PATIENCE_MS));
		CHECK(e->seq >= 2 && e->last < 2 + THREADS * EACH);
		for (uint64_t seq = e->seq; seq <= e->last; seq++, left--)
			CHECK(!atomic_exchange(&seen[seq - 2], true));
		seedpeer_release(e);
	}
	pass(a, b, "last", 4);
	seedpeer_free(a);
	seedpeer_free(b);
}

static void forked(void)
{
	seedpeer *a = start(), *b = start();
	const struct seedpeer_event *e;
	int status;

	OK(seedpeer_send(a, NULL, "before", 6));
	CHECK(is_readable(b, PATIENCE_MS));
	if (fork() == 0) {
		FAILS(seedpeer_receive(b, &e, -1), ECHILD, "parent");
		FAILS(seedpeer_send(a, NULL, "x", 1), ECHILD, "parent");
		FAILS(seedpeer_flush(a, -1), ECHILD, "parent");
		FAILS(seedpeer_fd(a), ECHILD, "parent");
		seedpeer_stop(a);
		seedpeer_free(a);
		seedpeer_free(b);
		execlp("true", "true", NULL);
	}
	CHECK(wait(&status) > 0 && status == 0 && !is_readable(a, 0));
	seedpeer_release(next(b));
	pass(a, b, "after", 5);
	seedpeer_free(a);
	seedpeer_free(b);
}

static void wrong_setup(void)
{
	seedpeer *p = seedpeer_new(), *twin = seedpeer_new();

	FAILS(seedpeer_start(NULL), EINVAL, "NULL");
	FAILS(seedpeer_set(p, NULL, "1"), EINVAL, "needs a key");
	FAILS(seedpeer_set(p, "gossip.tre", "no"), EINVAL, "tree");
	FAILS(seedpeer_set(p, "gossip.tree", "maybe"), EINVAL, "gossip.tree: ");
	FAILS(seedpeer_set(p, "wait", "25h"), EINVAL, "24h");
	FAILS(seedpeer_set(p, "receive", ""), EINVAL, "yes or no");
	FAILS(seedpeer_load(p, "none.ini"), ENOENT, "none.ini");
	FAILS(seedpeer_log(p, 4, NULL, NULL), EINVAL, "level");
	FAILS(seedpeer_send(p, NULL, "x", 1), ENOTCONN, "not started");
	OK(seedpeer_load(p, "/dev/null"));
	FAILS(seedpeer_start(p), EINVAL, "seeds");
	OK(seedpeer_load(p, "config.ini"));
	OK(seedpeer_seed(p, "nobody"));
	FAILS(seedpeer_start(p), EINVAL, "no entry 'nobody'");
	OK(seedpeer_seed(p, "node1"));
	OK(seedpeer_set(p, "security.key_file", "no-key"));
	FAILS(seedpeer_start(p), EINVAL, "no-key");
	OK(seedpeer_set(p, "security.key_file", ""));
	OK(seedpeer_set(p, "peer.listen", "0.0.0.0:0"));
	FAILS(seedpeer_start(p), EINVAL, "without a key");
	OK(seedpeer_set(p, "peer.listen", "127.0.0.1:0"));
	OK(seedpeer_start(p));
	FAILS(seedpeer_start(p), EISCONN, "already");
	FAILS(seedpeer_set(p, "wait", "1"), EISCONN, "already");
	OK(seedpeer_seed(twin, "node1"));
	FAILS(seedpeer_start(twin), EADDRINUSE, "seed node1");
	seedpeer_free(twin);
	seedpeer_free(p);
}

static void wrong_use(void)
{
	static char text[65537];
	struct iovec v[] = { { text, 1 }, { text, sizeof text } };
	seedpeer *p = start_with("wait", "10ms");
	seedpeer *deaf = start_with("receive", "Off");
	const struct seedpeer_event *e;
	char *json;

	FAILS(seedpeer_send(p, "a b", "x", 1), EINVAL, "topic");
	FAILS(seedpeer_send(p, NULL, NULL, 1), EINVAL, "NULL");
	FAILS(seedpeer_sendv(p, NULL, v, -1), EINVAL, "list");
	FAILS(seedpeer_sendv(p, NULL, v, 2), EMSGSIZE, "65537");
	OK(seedpeer_sendv(p, NULL, NULL, 0));
	OK(seedpeer_flush(p, 0)); /* none of these was published */
	FAILS(seedpeer_receive(p, NULL, 0), EINVAL, "NULL");
	FAILS(seedpeer_receive(deaf, &e, -1), EINVAL, "receive = no");
	FAILS(seedpeer_ask(p, "\xff", &json), EINVAL, "UTF-8");
	OK(seedpeer_send(p, NULL, "x", 1));
	FAILS(seedpeer_flush(p, 0), ETIMEDOUT, "no neighbor");
	FAILS(seedpeer_flush(p, -1), ETIMEDOUT, "no neighbor");
	seedpeer_stop(NULL);
	seedpeer_free(NULL);
	seedpeer_release(NULL);
	seedpeer_free(deaf);
	seedpeer_free(p);
}

static int count_descriptors(void)
{
	DIR *d = opendir("/proc/self/fd");
	int n = 0;

	CHECK(d != NULL);
	while (readdir(d) != NULL)
		n++;
	closedir(d);
	return n;
}

/* seedpeer_ask takes the lock under which the line about a new link was
 * logged. */
static void ask_in_log(void *p, int level, const char *line)
{
	sigset_t blocked;
	char *json;

	OK(pthread_sigmask(SIG_BLOCK, NULL, &blocked));
	CHECK(sigismember(&blocked, SIGINT) && sigismember(&blocked, SIGALRM));
	if (seedpeer_ask(p, "peers", &json) == 0 && *json != '\0' &&
	    level == SEEDPEER_INFO && strstr(line, "logged") != NULL)
		seedpeer_stop(p);
	free(json);
}

/* With a key and a watchdog in the environment. */
static void guest(void)
{
	int descriptors = count_descriptors();
	seedpeer *a = seedpeer_new(), *b;
	sigset_t blocked;

	OK(seedpeer_seed(a, "node1"));
	OK(seedpeer_log(a, SEEDPEER_INFO, ask_in_log, a));
	OK(seedpeer_start(a));
	b = start();
	pass(b, a, "linked", 6);
	pass(a, b, "logged", 6);
	wait_for_stop(a);
	CHECK(prctl(PR_GET_DUMPABLE, 0, 0, 0, 0) == 1);
	OK(pthread_sigmask(SIG_BLOCK, NULL, &blocked));
	CHECK(!sigismember(&blocked, SIGINT));
	seedpeer_free(b);
	seedpeer_free(a);
	CHECK(count_descriptors() == descriptors);
}

static int complete(seedpeer_task *task, char **json)
{
	struct pollfd fd = { seedpeer_task_fd(task), POLLIN, 0 };

	CHECK(poll(&fd, 1, PATIENCE_MS) == 1);
	return seedpeer_finish(task, json);
}

/* Without a neighbor, so that no flush succeeds. */
static void tasks(void)
{
	seedpeer *p = seedpeer_new();
	seedpeer_task *task;
	char *json;

	FAILS(seedpeer_begin(p, 0, NULL, -1, &task), EINVAL, "unknown");
	FAILS(seedpeer_begin(p, SEEDPEER_ASK, NULL, -1, &task), EINVAL,
	      "command");
	OK(seedpeer_begin(p, SEEDPEER_START, NULL, -1, &task));
	OK(complete(task, NULL));
	OK(seedpeer_try_send(p, NULL, "x", 1));
	FAILS(seedpeer_flush(p, 0), ETIMEDOUT, "no neighbor");
	OK(seedpeer_begin(p, SEEDPEER_ASK, "status", -1, &task));
	OK(complete(task, &json));
	CHECK(strstr(json, "published") != NULL);
	free(json);
	OK(seedpeer_begin(p, SEEDPEER_FLUSH, NULL, PATIENCE_MS, &task));
	FAILS(seedpeer_finish(task, NULL), EINPROGRESS, "not complete");
	OK(seedpeer_begin(p, SEEDPEER_FLUSH, NULL, PATIENCE_MS, &task));
	seedpeer_free(p);
	FAILS(complete(task, NULL), ECANCELED, "stopped");
}

static void unfreed(void)
{
	seedpeer *p = start();

	for (int i = 0; i < 100; i++)
		OK(seedpeer_send(p, NULL, "last", 4));
}

static void unflushed(void)
{
	seedpeer *p = start();

	OK(seedpeer_send(p, NULL, "x", 1));
	FAILS(seedpeer_flush(p, 0), ETIMEDOUT, "no neighbor");
	OK(seedpeer_send(p, NULL, "y", 1));
	seedpeer_free(p);
}

int main(int argc, char **argv)
{
	static const struct {
		const char *name;
		void (*play)(void);
	} scenes[] = {
		{ "talk", talk },           { "threads", threads },
		{ "tasks", tasks },         { "unfreed", unfreed },
		{ "unflushed", unflushed }, { "slow", slow },
		{ "forked", forked },       { "wrong_setup", wrong_setup },
		{ "wrong_use", wrong_use }, { "guest", guest }
	};

	CHECK(argc == 2 && seedpeer_version() >= 100);
	for (size_t i = 0; i < sizeof scenes / sizeof scenes[0]; i++)
		if (strcmp(argv[1], scenes[i].name) == 0) {
			scenes[i].play();
			return 0;
		}
	return 2;
}
