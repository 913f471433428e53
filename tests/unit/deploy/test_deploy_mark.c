/* The mark that each boot leaves in a folder. */
#include "deploy/root/mark.h"

#include "test.h"

#include <fcntl.h>
#include <unistd.h>

#define FILE_NAME "/tmp/seedpeer-mark-XXXXXX"

TEST(only_a_boot_or_another_mount_replaces_the_mark)
{
	char path[] = FILE_NAME;
	int fd = mkostemp(path, O_CLOEXEC);
	struct mark_file first = mark_renew(fd, "/tmp", "a"), next;

	assert_int_equal(unlink(path), 0);
	assert_true(first.mark.found == MARK_NONE);
	next = mark_renew(fd, "/tmp", "a,b");
	assert_memory_equal(&next.mark, &first.mark, sizeof first.mark);
	assert_string_equal(next.signers, "a");
	next = mark_renew(fd, "/proc", "a,b");
	assert_true(next.mark.found == first.mark.left);
	assert_true(next.mark.left != first.mark.left);
	assert_string_equal(next.signers, "a,b");
	close(fd);
}

/* Otherwise a full disk would seem to forget. */
TEST(a_mark_that_cannot_be_written_is_not_reported)
{
	int fd = open("/dev/full", O_RDWR | O_CLOEXEC);

	assert_true(fd >= 0);
	assert_true(mark_renew(fd, "/tmp", "").mark.left == 0);
	assert_true(mark_renew(-1, "/tmp", "").mark.left == 0);
	close(fd);
}
