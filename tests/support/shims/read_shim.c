/* A slow disk under the content of files, for LD_PRELOAD. While the working
 * directory has the file read.slow, each read of a whole piece first waits as
 * many milliseconds as the size of that file. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#undef _FILE_OFFSET_BITS /* it would turn pread into pread64 */
#include <poll.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define PIECE_BYTES 262144

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
	struct stat64 st;

	if (nbytes == PIECE_BYTES && stat64("read.slow", &st) == 0)
		(void)poll(NULL, 0, (int)st.st_size);
	return preadv64(fd, &(struct iovec){ buf, nbytes }, 1, offset);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
	return pread64(fd, buf, nbytes, offset);
}
