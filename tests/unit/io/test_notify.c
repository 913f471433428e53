#include "io/admin/notify.h"

#include "sockets.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/un.h>

/* A service manager: its socket, and one of its other services. */
struct fixture {
	char directory[ROOM_MAX];
	int manager, service;
};

static void open_it(struct fixture *f)
{
	struct sockaddr_un name = { .sun_family = AF_UNIX };

	room_make(f->directory);
	snprintf(name.sun_path, sizeof name.sun_path, "%s/notify",
		 f->directory);
	f->manager = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
	f->service = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
	assert_int_equal(
		bind(f->manager, (struct sockaddr *)&name, sizeof name), 0);
	assert_int_equal(
		connect(f->service, (struct sockaddr *)&name, sizeof name), 0);
	setenv("NOTIFY_SOCKET", name.sun_path, 1);
}

static void close_it(struct fixture *f)
{
	unsetenv("NOTIFY_SOCKET");
	unsetenv("WATCHDOG_USEC");
	close(f->manager);
	close(f->service);
	room_remove(f->directory);
}

FIXTURE(open_it, close_it);

static void fill(struct fixture *f)
{
	while (send(f->service, "other", 5, 0) == 5)
		;
	assert_int_equal(errno, EAGAIN);
}

/* Returns the next notification that is not the other service's, or "". */
static const char *heard(struct fixture *f)
{
	static char text[32];
	ssize_t n;

	do {
		n = recv(f->manager, text, sizeof text - 1, 0);
		text[n > 0 ? n : 0] = '\0';
	} while (strcmp(text, "other") == 0);
	return text;
}

FIXTURE_TEST(a_full_socket_is_told_later_that_the_daemon_is_ready)
{
	struct heartbeat beat;

	heartbeat_init(&beat);
	fill(f);
	notify_ready();
	heartbeat_go_on(&beat);
	assert_compare(beat.due_ms, <=, clock_ms() + 1000); /* to try again */
	assert_string_equal(heard(f), "");
	heartbeat_go_on(&beat);
	assert_string_equal(heard(f), "READY=1");
	assert_int_equal(beat.due_ms, INT64_MAX);
	heartbeat_go_on(&beat);
	assert_string_equal(heard(f), "");
}

FIXTURE_TEST(a_beat_that_finds_the_socket_full_comes_soon_again)
{
	struct heartbeat beat;

	setenv("WATCHDOG_USEC", "60000000", 1);
	heartbeat_init(&beat);
	fill(f);
	heartbeat_go_on(&beat);
	assert_string_equal(heard(f), "");
	assert_compare(beat.due_ms, <=, clock_ms() + 1000); /* not 30 s later */
	EVENTUALLY(
		(heartbeat_go_on(&beat), strcmp(heard(f), "WATCHDOG=1") == 0));
	assert_compare(beat.due_ms, >, clock_ms() + 1000);
}
