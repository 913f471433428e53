/* Publishes, confirms, asks and answers through a daemon that is named alpha,
 * has the tag role=web, and gives the query `echo` to a socket. */
#include "check.h"

#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

static const struct seedpeer_selection alpha = {
	.machines = (const char *const[]){ "alpha", NULL }
};
static char large[65537];

static void describe(void *text, const struct seedpeer_result *r)
{
	(void)snprintf(text, 100, "%s %s %d %zu %s", r->name, r->result,
		       r->status, r->size, (const char *)r->data);
}

static void publish(seedpeer *p)
{
	struct seedpeer_publication m = { "sales", "tea", 3, 60000, "till", 7 };
	struct seedpeer_sent sent, again;
	const struct seedpeer_event *e;
	char text[100];
	uint64_t number;

	OK(seedpeer_publish(p, &m, -1, &sent));
	OK(seedpeer_publish(p, &m, -1, &again));
	CHECK(!sent.repeated && again.repeated && again.seq == sent.seq);
	OK(seedpeer_receive(p, &e, PATIENCE_MS));
	CHECK(strcmp(e->origin, sent.origin) == 0 && e->seq == sent.seq &&
	      e->incarnation == sent.incarnation);
	FAILS(seedpeer_reply(e, 1, "", 0), EINVAL, "needs a query");
	seedpeer_release(e);
	m.topic = "refunds";
	FAILS(seedpeer_publish(p, &m, -1, NULL), EEXIST, "number 7");
	OK(seedpeer_last_number(p, "till", -1, &number));
	CHECK(number == 7);
	OK(seedpeer_forget_sender(p, "till", -1));
	OK(seedpeer_last_number(p, "till", -1, &number));
	CHECK(number == 0);
	OK(seedpeer_confirm(p, sent.origin, sent.incarnation, sent.seq, NULL,
			    -1, describe, text));
	CHECK(strcmp(text, "alpha ok -1 0 ") == 0);
	CHECK(strstr(seedpeer_error(), "1 of 1 member confirmed") != NULL);
	OK(seedpeer_put(p, "price", "1", 1));
	OK(seedpeer_confirm_value(p, "price", &alpha, -1, NULL, NULL));
	FAILS(seedpeer_confirm_value(p, "none", NULL, -1, NULL, NULL), ENOENT,
	      "no such value");
}

/* Asks its own machine, and answers with `ok`, or not at all if that is -1. */
static int ask_self(seedpeer *p, int ok, char text[100])
{
	const struct seedpeer_event *e;
	seedpeer_task *t;

	OK(seedpeer_begin_query(p, "echo", "a\0b", 3, &alpha, -1, &t));
	OK(seedpeer_receive(p, &e, PATIENCE_MS));
	CHECK(e->kind == SEEDPEER_QUERY && strcmp(e->topic, "echo") == 0);
	CHECK(e->size == 3 && memcmp(e->data, "a\0b", 4) == 0 && *e->origin);
	FAILS(seedpeer_reply(e, 1, large, sizeof large), EMSGSIZE, "65536");
	if (ok >= 0) {
		OK(seedpeer_reply(e, ok, e->data, e->size));
		FAILS(seedpeer_reply(e, ok, "", 0), EPIPE, "already");
	}
	seedpeer_release(e);
	CHECK(poll(&(struct pollfd){ seedpeer_task_fd(t), POLLIN, 0 }, 1,
		   PATIENCE_MS) == 1);
	return seedpeer_finish_results(t, describe, text);
}

static void answer(seedpeer *p)
{
	char text[100];

	FAILS(seedpeer_query(p, "echo", NULL, 0, &alpha, -1, describe, text),
	      EREMOTEIO, "0 of 1");
	CHECK(strcmp(text, "alpha no-handler -1 0 ") == 0);
	FAILS(seedpeer_post(p, "log", "x", 1, NULL, -1), EINVAL, "one machine");
	FAILS(seedpeer_serve(p, "other"), ENOENT, "[queries] other = unix:");
	OK(seedpeer_serve(p, "echo"));
	FAILS(seedpeer_serve(p, "echo"), EADDRINUSE, "echo.sock");
	OK(ask_self(p, 1, text));
	CHECK(strcmp(text, "alpha ok 0 3 a") == 0);
	CHECK(ask_self(p, 0, text) == -EREMOTEIO);
	CHECK(strcmp(text, "alpha failed 1 3 a") == 0);
	CHECK(ask_self(p, -1, text) == -EREMOTEIO);
	CHECK(strcmp(text, "alpha failed 1 0 ") == 0);
}

static int ping(seedpeer *p, const char *machine, const char *tag)
{
	const char *const machines[] = { machine, NULL }, *const tags[] = {
		tag, NULL
	};

	return seedpeer_query(
		p, "ping", NULL, 0,
		&(struct seedpeer_selection){ machines, tags, 0, 0 }, -1, NULL,
		NULL);
}

static void make_mistakes(seedpeer *p)
{
	OK(ping(p, "alpha", "role=web"));
	FAILS(ping(p, "alpha", "role=db"), EREMOTEIO, "with these tags");
	FAILS(ping(p, "beta,alpha", "role=web"), EINVAL, "name");
	FAILS(ping(p, "alpha\nall=yes", "role=web"), EINVAL, "name");
	FAILS(ping(p, NULL, "role=web"), EINVAL, "empty");
	FAILS(ping(p, "alpha", ""), EINVAL, "tag");
	FAILS(seedpeer_query(p, NULL, NULL, 0, NULL, -1, NULL, NULL), EINVAL,
	      "name");
	FAILS(seedpeer_query(p, "echo", large, sizeof large, NULL, -1, NULL,
			     NULL),
	      EMSGSIZE, "65536");
	FAILS(seedpeer_query(p, "echo", NULL, 1, NULL, -1, NULL, NULL), EINVAL,
	      "NULL");
	FAILS(seedpeer_publish(p, NULL, -1, NULL), EINVAL, "NULL");
	FAILS(seedpeer_last_number(p, "till", 0, NULL), EINVAL, "time limit");
}

static void *ping_alpha(void *p)
{
	OK(ping(p, "alpha", "role=web"));
	return NULL;
}

/* A query runs on its caller's thread. Sanitizers need a larger stack. */
static void ask_from_a_small_stack(seedpeer *p)
{
	size_t size = (size_t)sysconf(_SC_THREAD_STACK_MIN);
	pthread_attr_t attributes;
	pthread_t thread;

	if (dlsym(RTLD_DEFAULT, "__sanitizer_print_stack_trace") != NULL ||
	    size < 16384)
		size = 1048576;
	CHECK(pthread_attr_init(&attributes) == 0 &&
	      pthread_attr_setstacksize(&attributes, size) == 0 &&
	      pthread_create(&thread, &attributes, ping_alpha, p) == 0 &&
	      pthread_join(thread, NULL) == 0);
	pthread_attr_destroy(&attributes);
}

int main(void)
{
	seedpeer *p = seedpeer_new();
	seedpeer_task *t;

	OK(seedpeer_set(p, "wait", "60"));
	OK(seedpeer_start(p));
	publish(p);
	answer(p);
	make_mistakes(p);
	ask_from_a_small_stack(p);
	/* The handle ends with a query in its queue, and an abandoned task. */
	OK(seedpeer_begin_query(p, "echo", NULL, 0, &alpha, -1, &t));
	CHECK(poll(&(struct pollfd){ seedpeer_fd(p), POLLIN, 0 }, 1,
		   PATIENCE_MS) == 1);
	CHECK(seedpeer_finish_results(t, NULL, NULL) == -EINPROGRESS);
	seedpeer_stop(p);
	FAILS(seedpeer_forget_sender(p, "till", -1), ECANCELED, "stopped");
	seedpeer_free(p);
	return 0;
}
