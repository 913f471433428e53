/* What a client makes of a socket that denies it. The denials are simulated,
 * because a socket admits its owner and root. */
#include "io/net/unix_socket.h"

#include "sockets.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/stat.h>

static unsigned denials; /* so many more calls of connect fail */

int __real_connect(int fd, const struct sockaddr *to, socklen_t size);
int __wrap_connect(int fd, const struct sockaddr *to, socklen_t size);

int __wrap_connect(int fd, const struct sockaddr *to, socklen_t size)
{
	if (denials == 0)
		return __real_connect(fd, to, size);
	denials--;
	errno = EACCES;
	return -1;
}

TEST(only_a_second_denial_by_a_finished_socket_counts)
{
	static const struct {
		mode_t mode; /* 0: stat fails */
		unsigned denials;
		enum err result;
	} rows[] = {
		{ 0200, 2, ERR_REFUSED },
		{ 0660, 1, ERR_OK }, /* finished just after the denial */
		{ 0660, 2, ERR_SYSTEM },
		{ 0600, 2, ERR_SYSTEM },
		{ 0, 2, ERR_SYSTEM }, /* as in a closed directory */
	};
	char directory[ROOM_MAX], path[ROOM_MAX + 8];

	room_make(directory);
	snprintf(path, sizeof path, "%s/socket", directory);
	EACH_ROW (i, rows) {
		mode_t mode = rows[i].mode;
		struct unix_socket s;
		int fd = -1;

		assert_int_equal(unix_socket_listen_at(&s, path), ERR_OK);
		assert_int_equal(mode ? chmod(path, mode) : unlink(path), 0);
		denials = rows[i].denials;
		assert_int_equal(unix_socket_connect(path, 1000, &fd),
				 rows[i].result);
		if (rows[i].result == ERR_SYSTEM)
			assert_int_equal(errno, EACCES);
		if (fd >= 0)
			close(fd);
		denials = 0;
		unix_socket_close(&s);
	}
	room_remove(directory);
}
