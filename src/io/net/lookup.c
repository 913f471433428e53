#include "io/net/lookup.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Belongs to the thread, which shares no memory with its caller. */
struct question {
	char host[HOST_MAX];
	uint16_t port;
	int fd; /* takes the answer */
};

struct answer {
	enum err error;
	size_t n;
	struct addr v[SOCK_RESOLVE_MAX];
};

static void *resolve(void *arg)
{
	struct question q = *(struct question *)arg;
	struct answer a;

	free(arg);
	memset(&a, 0, sizeof a);
	a.error = sock_resolve(q.host, q.port, a.v, &a.n);
	(void)!sock_send(q.fd, &a, sizeof a, INT64_MAX);
	sock_close(q.fd);
	return NULL;
}

/* Takes over fd. */
static enum err ask(const char *host, uint16_t port, int fd)
{
	struct question *q = malloc(sizeof *q);
	pthread_t thread;

	if (q != NULL) {
		*q = (struct question){ .port = port, .fd = fd };
		snprintf(q->host, sizeof q->host, "%s", host);
		if (thread_start(&thread, resolve, q, "look-up") == ERR_OK) {
			pthread_detach(thread);
			return ERR_OK;
		}
	}
	free(q);
	sock_close(fd);
	return ERR_SYSTEM;
}

static enum err await(int fd, struct waker *w, struct answer *a)
{
	enum err e = waker_watch(w, fd);
	size_t got;

	if (e == ERR_OK)
		e = sock_recv(fd, a, sizeof *a, &got, INT64_MAX);
	waker_unwatch(w);
	if (e == ERR_OK)
		return a->error;
	return waker_stopped(w) ? ERR_STOPPED : e;
}

static bool is_numeric(const char *host)
{
	struct in6_addr ip;

	return inet_pton(AF_INET, host, &ip) == 1 ||
	       inet_pton(AF_INET6, host, &ip) == 1;
}

enum err lookup(const char *host, uint16_t port, struct waker *w,
		struct addr out[SOCK_RESOLVE_MAX], size_t *n)
{
	struct answer a;
	int fds[2];
	enum err e;

	if (w == NULL || is_numeric(host))
		return sock_resolve(host, port, out, n);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0)
		return ERR_SYSTEM;
	e = ask(host, port, fds[1]);
	if (e == ERR_OK)
		e = await(fds[0], w, &a);
	sock_close(fds[0]);
	if (e == ERR_OK) {
		memcpy(out, a.v, sizeof a.v);
		*n = a.n;
	}
	return e;
}
