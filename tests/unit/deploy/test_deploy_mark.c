/* The mark that each boot leaves in a folder. */
#include "deploy/root/mark.h"

#include "test.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_NAME "/tmp/seedpeer-mark-XXXXXX"

TEST(only_a_boot_or_another_mount_replaces_the_mark)
{
	char path[] = FILE_NAME;
	int fd = mkostemp(path, O_CLOEXEC);
	struct mark_file first = mark_renew(fd, "/tmp", "", "a"), next;

	assert_int_equal(unlink(path), 0);
	next = mark_renew(fd, "/tmp", "", "a,b");
	assert_memory_equal(&next.mark, &first.mark, sizeof first.mark);
	assert_string_equal(next.signers, "a");
	next = mark_renew(fd, "/proc", "", "a,b");
	assert_int_equal(next.mark.found, first.mark.left);
	assert_int_not_equal(next.mark.left, first.mark.left);
	assert_string_equal(next.signers, "a,b");
	close(fd);
}

/* Otherwise a full disk would seem to forget. */
TEST(a_mark_that_cannot_be_written_is_not_reported)
{
	int fd = open("/dev/full", O_RDWR | O_CLOEXEC);

	assert_compare(fd, >=, 0);
	assert_int_equal(mark_renew(fd, "/tmp", "", "").mark.left, 0);
	assert_int_equal(mark_renew(-1, "/tmp", "", "").mark.left, 0);
	close(fd);
}

/* Returns the mark that a boot finds in a file with these bytes. */
static uint64_t find(const char *folder, const char *signers, const void *bytes,
		     size_t n)
{
	char path[] = FILE_NAME;
	int fd = mkostemp(path, O_CLOEXEC);
	uint64_t found;

	assert_int_equal(unlink(path), 0);
	assert_int_equal(write(fd, bytes, n), n);
	found = mark_renew(fd, folder, signers, "").mark.found;
	close(fd);
	return found;
}

/* /proc stands for a disk, because /tmp may be a tmpfs or an overlay. */
TEST(on_a_disk_the_time_of_the_signers_stands_for_a_missing_mark)
{
	const struct timespec dated[2] = { [1] = { 50, 7 } }, zero[2] = { 0 };
	char signers[] = FILE_NAME;
	int fd = mkostemp(signers, O_CLOEXEC);

	assert_int_equal(futimens(fd, dated), 0);
	assert_int_equal(find("/proc", signers, "", 0), 50000000007);
	assert_int_equal(find("/dev/shm", signers, "", 0), MARK_NONE);
	assert_int_equal(futimens(fd, zero), 0);
	assert_int_equal(find("/proc", signers, "", 0), MARK_NONE);
	assert_int_equal(unlink(signers), 0);
	assert_int_equal(find("/proc", signers, "", 0), MARK_NONE);
	close(fd);
}

TEST(the_mark_of_an_image_is_found_on_any_file_system)
{
	const uint64_t image[640 / 8] = { [56 / 8] = 0x0102030405060708 };

	assert_int_equal(find("/proc", "/", image, sizeof image),
			 image[56 / 8]);
	assert_int_equal(find("/dev/shm", "/", image, sizeof image),
			 image[56 / 8]);
}

/* The layout in docs/formats.md. It has no padding, on 32 or on 64 bits. */
#define STORED_AT(member, offset, size)                                  \
	_Static_assert(offsetof(struct mark_file, member) == (offset) && \
			       sizeof((struct mark_file){ 0 }.member) == \
				       (size),                           \
		       #member)
STORED_AT(boot_id, 0, 40);
STORED_AT(device, 40, 8);
STORED_AT(mark.found, 48, 8);
STORED_AT(mark.left, 56, 8);
STORED_AT(signers, 64, 576);
_Static_assert(sizeof(struct mark_file) == 640, "the size of a mark");
