/* Shares the socket of a client between its supervising thread and the threads
 * that wait for an event. While the supervisor is parked, input wakes a waiting
 * thread, which reads it. That saves a wake-up for each lone message. If no
 * thread waits, input wakes the supervisor as usual. */
#ifndef CLIENT_INPUT_H
#define CLIENT_INPUT_H

#include "io/os/thread.h"

#include <poll.h>
#include <stdatomic.h>

struct input {
	/* Reads the socket. Returns false if the supervisor must take over. */
	bool (*read)(void *ctx);
	void (*wake)(void *ctx); /* the supervisor */
	void *ctx;
	/* Private: */
	atomic_int events_fd; /* what the waiters wait for; -1: none has come */
	atomic_bool offered;  /* waiters should use their set */
	/* Two epoll sets that have the socket with EPOLLEXCLUSIVE, or -1. */
	int waiters_fd, supervisor_fd;
	int socket;      /* the one in the sets, or -1 */
	struct mutex mu; /* input.mu; held during `read` */
	bool parked;
};

/* Keeps the first three fields. */
void input_init(struct input *in);
void input_free(struct input *in);

/* For the supervisor, before its poll. If `offers` and a thread has ever
 * waited, lets waiters read and changes *socket to match. Returns whether it
 * did. */
bool input_park(struct input *in, struct pollfd *socket, bool offers);
/* Takes the socket back. A waiter may have been woken for input that it has not
 * read, so the supervisor must check the socket itself. */
void input_unpark(struct input *in);
/* The same before the socket is closed. */
void input_forget(struct input *in);

/* Works like a poll of events_fd, but may read the socket, and return early. */
int input_wait(struct input *in, int events_fd, int timeout_ms);

#endif
