/* The time that the control socket grants to a long request and its answer. */
#include "io/admin/control.h"

#include "io/os/exits.h"
#include "sockets.h"

#define LONG_BYTES (4 << 20)
#define EXTRA_MS 4096
#define HOUR_MS 3600000

/* The test is a client, and uses the same functions as the daemon's threads. */
static _Thread_local bool is_client;
static int64_t first_read_ms, last_read_ms, relayed_ms, write_ms;

enum err __real_sock_recv(int fd, void *buf, size_t cap, size_t *got,
			  int64_t deadline_ms);
enum err __wrap_sock_recv(int fd, void *buf, size_t cap, size_t *got,
			  int64_t deadline_ms);
enum err __wrap_sock_recv(int fd, void *buf, size_t cap, size_t *got,
			  int64_t deadline_ms)
{
	if (!is_client && first_read_ms == 0)
		first_read_ms = deadline_ms;
	if (!is_client)
		last_read_ms = deadline_ms;
	return __real_sock_recv(fd, buf, cap, got, deadline_ms);
}

enum err __real_sock_send(int fd, const void *bytes, size_t n,
			  int64_t deadline_ms);
enum err __wrap_sock_send(int fd, const void *bytes, size_t n,
			  int64_t deadline_ms);
enum err __wrap_sock_send(int fd, const void *bytes, size_t n,
			  int64_t deadline_ms)
{
	if (!is_client)
		write_ms = deadline_ms;
	return __real_sock_send(fd, bytes, n, deadline_ms);
}

static int echo(void *ctx, char *text, int fd, struct buf *out)
{
	(void)ctx, (void)fd;
	buf_str(out, text);
	relayed_ms = clock_ms();
	return EXIT_DONE;
}

TEST(each_kib_of_a_request_or_an_answer_earns_a_millisecond)
{
	static char command[sizeof CONTROL_RELAY + LONG_BYTES] = CONTROL_RELAY;
	char directory[ROOM_MAX], path[ROOM_MAX + 16];
	struct control_config config = { directory, "peer", "7",
					 .patience_ms = HOUR_MS,
					 .relay = echo };
	struct buf answer = { 0 };
	struct control *c = NULL;
	int status;

	is_client = true;
	room_make(directory);
	(void)snprintf(path, sizeof path, "%s/peer-7.sock", directory);
	assert_int_equal(control_start(&c, &config, &answer), ERR_OK);
	memset(command + strlen(CONTROL_RELAY), 'x', LONG_BYTES);
	assert_int_equal(
		control_call_within(path, command, HOUR_MS, &status, &answer),
		ERR_OK);
	control_stop(c);
	control_join(c);
	control_free(c);
	room_remove(directory);
	assert_int_equal(answer.len, LONG_BYTES);
	/* The last read of up to 16 KiB has earned nothing yet. */
	assert_in_range(last_read_ms - first_read_ms, EXTRA_MS - 16, EXTRA_MS);
	assert_compare(write_ms - relayed_ms, >=, HOUR_MS + EXTRA_MS);
	buf_free(&answer);
}
