#include "io/net/splice.h"

#include "io/net/sock.h"
#include "io/os/clock.h"

#include <sys/param.h>

#define BUFFER_BYTES 65536
#define IDLE_MS 15000
/* Give up when the receiver has accepted no byte for this long. */
#define STALL_MS 60000
#define CHECK_MS 100 /* between checks of the waker during a stall */
/* A silence shorter than this triggers no TCP keepalive probe. */
#define PROBED_MS 10000
#define KEEPALIVE_PROBES 6 /* one minute, at one TCP probe every 10 s */

static bool is_stopped(struct waker *stop)
{
	return stop != nullptr && waker_stopped(stop);
}

static enum err await_room(int fd, struct waker *stop)
{
	int64_t end_ms = clock_ms() + STALL_MS;
	int64_t step_ms = stop != nullptr ? CHECK_MS : STALL_MS;
	enum err e = ERR_TIMEOUT;

	while (e == ERR_TIMEOUT && clock_ms() < end_ms && !is_stopped(stop))
		e = sock_wait_writable(fd, MIN(clock_ms() + step_ms, end_ms));
	return e;
}

static enum err send_all(int fd, struct iovec v, struct waker *stop)
{
	enum err e = ERR_OK;

	while (e == ERR_OK && v.iov_len > 0) {
		size_t sent = 0;

		e = sock_send_now(fd, &v, 1, &sent);
		v.iov_base = (char *)v.iov_base + sent;
		v.iov_len -= sent;
		if (e == ERR_OK && sent == 0)
			e = await_room(fd, stop);
	}
	return e;
}

void splice_copy(int from, int to, const atomic_uint *running,
		 atomic_uint_fast64_t *bytes, struct waker *stop)
{
	char buffer[BUFFER_BYTES];
	enum err e = sock_patience(from, IDLE_MS) ? ERR_OK : ERR_SYSTEM;
	int64_t heard_ms = clock_ms(), quiet_ms;

	sock_keep_alive(from, KEEPALIVE_PROBES, 0);
	sock_keep_short(from);
	while (e == ERR_OK) {
		size_t n = 0;

		e = sock_recv(from, buffer, sizeof buffer, &n, INT64_MAX);
		*bytes += n;
		quiet_ms = clock_ms() - heard_ms;
		/* Delay TCP keepalive by the silence just seen, so that a link
		 * with rare pings is not probed between them. */
		if (n > 0 && quiet_ms >= PROBED_MS)
			sock_keep_alive(from, KEEPALIVE_PROBES,
					(int)(quiet_ms / 1000));
		if (n > 0)
			heard_ms += quiet_ms;
		if (e == ERR_OK)
			e = send_all(to, (struct iovec){ buffer, n }, stop);
		else if (e == ERR_TIMEOUT && *running > 1)
			e = ERR_OK;
	}
	(void)shutdown(to, e == ERR_CLOSED && !is_stopped(stop) ? SHUT_WR
								: SHUT_RDWR);
}
