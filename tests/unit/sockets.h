/* What tests with sockets and threads share. */
#ifndef SOCKETS_H
#define SOCKETS_H

#include "io/net/sock.h"
#include "io/os/clock.h"
#include "io/os/thread.h"

#include "test.h"

#include <dirent.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define PATIENCE_MS 20000 /* for what must happen, on a slow machine */
#define SOON (clock_ms() + PATIENCE_MS)

/* Waits for a condition instead of some time. */
#define EVENTUALLY(condition)                                              \
	do {                                                               \
		int64_t until_ms_ = SOON;                                  \
		while (!(condition)) {                                     \
			if (clock_ms() > until_ms_)                        \
				fail_msg("never: %s", #condition);         \
			nanosleep(&(struct timespec){ 0, 1000000 }, NULL); \
		}                                                          \
	} while (0)

#define assert_ok(e) assert_string_equal(err_text(e), err_text(ERR_OK))

/* Behind FIXTURE(open, close) FIXTURE_TEST(name) { ... } is a test between
 * open(f) and close(f), of a struct fixture *f that is all zero before. */
#define FIXTURE(open, close)                                \
	static int fixture_make(void **state)               \
	{                                                   \
		*state = calloc(1, sizeof(struct fixture)); \
		assert_non_null(*state);                    \
		open(*state);                               \
		return 0;                                   \
	}                                                   \
	static int fixture_remove(void **state)             \
	{                                                   \
		close(*state);                              \
		free(*state);                               \
		return 0;                                   \
	}                                                   \
	_Static_assert(1, "takes a semicolon")

#define FIXTURE_TEST(name)                            \
	static void name##_of(struct fixture *f);     \
	TEST_WITH(name, fixture_make, fixture_remove) \
	{                                             \
		name##_of(*state);                    \
	}                                             \
	static void name##_of(__attribute__((unused)) struct fixture *f)

static int stderr_kept = -1; /* while it is caught */

/* stderr becomes a file in memory until release_stderr. */
static inline void catch_stderr(void)
{
	int file = memfd_create("stderr", MFD_CLOEXEC);

	fflush(stderr);
	stderr_kept = dup(STDERR_FILENO);
	assert_true(stderr_kept >= 0 && dup2(file, STDERR_FILENO) >= 0);
	close(file);
}

/* What has been written there; valid until the next call. */
static inline char *caught_stderr(void)
{
	static char text[4096];
	ssize_t n;

	fflush(stderr);
	n = pread(STDERR_FILENO, text, sizeof text - 1, 0);
	text[n > 0 ? n : 0] = '\0';
	return text;
}

/* Also for the end of a fixture, whether it is caught or not: else nobody would
 * read why a test failed. */
static inline char *release_stderr(void)
{
	char *text = caught_stderr();

	if (stderr_kept >= 0) {
		assert_true(dup2(stderr_kept, STDERR_FILENO) >= 0);
		close(stderr_kept);
		stderr_kept = -1;
	}
	return text;
}

#define ROOM_MAX 32

/* A directory of the test's own. */
static inline void room_make(char path[ROOM_MAX])
{
	strcpy(path, "/tmp/seedpeer_test_XXXXXX");
	assert_non_null(mkdtemp(path));
}

static inline void room_remove(const char *path)
{
	char command[ROOM_MAX + 8];

	snprintf(command, sizeof command, "rm -rf %s", path);
	assert_int_equal(system(command), 0);
}

static inline struct addr local_addr(int family)
{
	struct addr a = { .family = (uint8_t)family };

	if (family == ADDR_V6)
		a.ip[15] = 1;
	else
		memcpy(a.ip, (uint8_t[]){ 127, 0, 0, 1 }, 4);
	return a;
}

static inline int listen_local(int family, struct addr *bound)
{
	struct addr a = local_addr(family);
	int fd = -1;

	assert_ok(sock_listen(&a, &fd, bound));
	return fd;
}

/* Two ends of one TCP connection. */
static inline void tcp_pair(int family, int fd[2])
{
	struct addr bound, remote;
	int listener = listen_local(family, &bound);

	assert_ok(sock_open(&bound, &fd[0]));
	assert_ok(sock_connect(fd[0], &bound, SOON));
	assert_ok(sock_accept(listener, &fd[1], &remote));
	sock_close(listener);
}

static inline void close_pair(const int fd[2])
{
	sock_close(fd[0]);
	sock_close(fd[1]);
}

/* How a wait for one byte ends. */
static inline enum err recv_byte(int fd, int64_t deadline_ms)
{
	char byte;
	size_t got;

	return sock_recv(fd, &byte, 1, &got, deadline_ms);
}

/* A listener that answers nobody: dialing it hangs. */
struct full_listener {
	int listener, callers[8];
	struct addr addr;
};

static inline void full_listener_open(struct full_listener *f)
{
	struct sockaddr_in name = { .sin_family = AF_INET };
	socklen_t len = sizeof name;

	name.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	f->listener = socket(AF_INET, SOCK_STREAM, 0);
	assert_int_equal(
		bind(f->listener, (struct sockaddr *)&name, sizeof name), 0);
	assert_int_equal(listen(f->listener, 0), 0);
	getsockname(f->listener, (struct sockaddr *)&name, &len);
	f->addr = local_addr(ADDR_V4);
	f->addr.port = ntohs(name.sin_port);
	for (size_t i = 0; i < COUNT_OF(f->callers); i++) {
		f->callers[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
		(void)connect(f->callers[i], (struct sockaddr *)&name, len);
	}
	/* One has taken the only place; before that the next might get it. */
	assert_int_equal(
		poll(&(struct pollfd){ .fd = f->listener, .events = POLLIN }, 1,
		     PATIENCE_MS),
		1);
}

static inline void full_listener_close(struct full_listener *f)
{
	sock_close(f->listener);
	for (size_t i = 0; i < COUNT_OF(f->callers); i++)
		sock_close(f->callers[i]);
}

/* Fills what the kernel takes at this moment for a reader that does not read.
 * Later it may take a little more, as bytes move on to the reader's side. */
static inline void stuff(int fd)
{
	static char junk[65536];
	struct iovec v = { junk, sizeof junk };
	size_t sent = 0;
	int64_t until_ms = SOON;

	do {
		assert_ok(sock_send_now(fd, &v, 1, &sent));
		assert_true(clock_ms() < until_ms);
	} while (sent > 0);
}

/* Is that thread of ours waiting in the kernel? */
static inline bool asleep(pid_t tid)
{
	char path[64], text[256] = "", *p;
	FILE *f;

	snprintf(path, sizeof path, "/proc/self/task/%d/stat", (int)tid);
	f = fopen(path, "r");
	if (f == NULL)
		return false;
	p = fgets(text, sizeof text, f) ? strrchr(text, ')') : NULL;
	fclose(f);
	return p != NULL && p[2] == 'S';
}

static inline size_t thread_count(void)
{
	DIR *d = opendir("/proc/self/task");
	size_t n = 0;

	assert_non_null(d);
	while (readdir(d) != NULL)
		n++;
	closedir(d);
	return n - 2; /* . and .. */
}

static inline bool others_sleep(void)
{
	DIR *d = opendir("/proc/self/task");
	bool sleep = true;
	struct dirent *e;

	assert_non_null(d);
	while ((e = readdir(d)) != NULL)
		sleep &= e->d_name[0] == '.' || atoi(e->d_name) == getpid() ||
			 asleep(atoi(e->d_name));
	closedir(d);
	return sleep;
}

/* At the beginning of a test, by the main thread: one that an earlier test has
 * joined may still be on its way out of the kernel, and is none of these. */
static inline size_t thread_count_before(void)
{
	EVENTUALLY(others_sleep());
	return thread_count();
}

static inline size_t fd_count(void)
{
	DIR *d = opendir("/proc/self/fd");
	size_t n = 0;

	assert_non_null(d);
	while (readdir(d) != NULL)
		n++;
	closedir(d);
	return n - 3; /* . and .. and d itself */
}

#endif
