/* The stamp of drop-in files. setup/test_dropins.py tests how they apply. */
#include "io/os/dropins.h"

#include "sockets.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

/* Writes until the file's time has changed, which may take a clock tick. */
static void edit(int fd)
{
	struct stat before, after;

	assert_int_equal(fstat(fd, &before), 0);
	do {
		assert_int_equal(pwrite(fd, "\n", 1, 0), 1);
		assert_int_equal(fstat(fd, &after), 0);
	} while (after.st_ctim.tv_sec == before.st_ctim.tv_sec &&
		 after.st_ctim.tv_nsec == before.st_ctim.tv_nsec);
}

TEST(an_edit_of_any_file_changes_the_stamp)
{
	char room[ROOM_MAX], file[ROOM_MAX + sizeof "/c.ini"], path[PATH_MAX];
	int fds[2];

	room_make(room);
	(void)snprintf(file, sizeof file, "%s/c.ini", room);
	(void)snprintf(path, sizeof path, "%s.d", file);
	assert_int_equal(mkdir(path, 0700), 0);
	EACH_ROW (i, fds) {
		(void)snprintf(path, sizeof path, "%s.d/%zu.ini", file, i);
		fds[i] = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		assert_compare(fds[i], >=, 0);
	}
	EACH_ROW (i, fds) {
		int64_t stamp = dropins_fingerprint(file);

		assert_int_equal(dropins_fingerprint(file), stamp);
		edit(fds[i]);
		assert_int_not_equal(dropins_fingerprint(file), stamp);
		close(fds[i]);
	}
	room_remove(room);
}
