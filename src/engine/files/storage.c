/* Reads and writes the files in the storage directory, state_dir/files
 * (docs/formats.md). */
#include "engine/files/content_impl.h"

#include "io/os/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define RESERVE_SHARE 10 /* a tenth of the disk stays free */
#define RESERVE_MAX (UINT64_C(1) << 30)

struct content_path folder_path(const struct content *c,
				const struct digest *id, const char *suffix)
{
	struct content_path path;
	char hex[DIGEST_HEX + 1];

	digest_format(id, hex);
	(void)snprintf(path.s, sizeof path.s, "%s/%s%s", c->folder, hex,
		       suffix);
	return path;
}

int folder_sync(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	int error = fd < 0 || fsync(fd) != 0 ? errno : 0;

	files_close(fd);
	return error;
}

int folder_open(const struct content *c, const struct blob *b)
{
	return open(folder_path(c, &b->ref.id,
				b->whole ? WHOLE_SUFFIX : PARTIAL_SUFFIX)
			    .s,
		    O_RDONLY | O_CLOEXEC);
}

int folder_make(const struct content *c)
{
	if (mkdir(c->folder, 0700) == 0)
		return folder_sync(c->me->config->peer.state_dir);
	return errno == EEXIST ? 0 : errno;
}

void folder_remove(const struct content *c, const struct digest *id)
{
	(void)unlink(folder_path(c, id, LIST_SUFFIX).s);
	(void)unlink(folder_path(c, id, PARTIAL_SUFFIX).s);
	(void)unlink(folder_path(c, id, WHOLE_SUFFIX).s);
	(void)unlink(folder_path(c, id, LABEL_SUFFIX).s);
}

static int64_t free_bytes_above_reserve(const struct content *c,
					uint64_t reserve_max)
{
	struct statvfs fs;
	uint64_t share;

	/* If the free space is unknown, assume room and let a write fail. */
	if (statvfs(c->folder, &fs) != 0 || fs.f_blocks == 0)
		return INT64_MAX;
	share = (uint64_t)fs.f_blocks * fs.f_frsize / RESERVE_SHARE;
	return (int64_t)(fs.f_bavail * fs.f_frsize - MIN(share, reserve_max));
}

int64_t folder_room(const struct content *c)
{
	return free_bytes_above_reserve(c, RESERVE_MAX);
}

int64_t folder_room_with_reserve(const struct content *c)
{
	return free_bytes_above_reserve(c, 0);
}

uint64_t folder_disk_size(const struct content *c)
{
	struct statvfs fs;

	if (statvfs(c->folder, &fs) != 0)
		return 0;
	return (uint64_t)fs.f_blocks * fs.f_frsize;
}

int folder_read(int fd, void *bytes, size_t n, uint64_t offset)
{
	for (size_t done = 0; done < n;) {
		ssize_t got = pread(fd, (char *)bytes + done, n - done,
				    (off_t)(offset + done));

		if (got <= 0)
			return got < 0 ? errno : EIO;
		done += (size_t)got;
	}
	return 0;
}

int folder_write(int fd, const void *bytes, size_t n, uint64_t offset)
{
	for (size_t done = 0; done < n;) {
		ssize_t put = pwrite(fd, (const char *)bytes + done, n - done,
				     (off_t)(offset + done));

		if (put <= 0)
			return put < 0 && errno != EDQUOT ? errno : ENOSPC;
		done += (size_t)put;
	}
	return 0;
}

struct digest folder_hash(int fd, uint64_t size, uint32_t piece, void *buffer)
{
	uint32_t n = file_piece_size(size, piece);

	if (folder_read(fd, buffer, n, (uint64_t)piece * PIECE_BYTES) != 0)
		return (struct digest){ 0 };
	return digest_of(buffer, n);
}

static uint64_t piece_checksum(const struct content *c, struct digest d,
			       struct bytes piece)
{
	return hash128_of(&c->secret, piece.at, piece.n).low ^
	       hash128_of(&c->secret, &d, sizeof d).high;
}

static size_t checksum_cache_index(struct digest d)
{
	return (d.b[0] * 256U + d.b[1]) % CHECKSUMS;
}

void folder_note_piece(struct content *c, struct digest d, struct bytes piece)
{
	c->checksums[checksum_cache_index(d)] = piece_checksum(c, d, piece);
}

bool folder_check_piece(struct content *c, struct digest d, struct bytes piece)
{
	return c->checksums[checksum_cache_index(d)] ==
		       piece_checksum(c, d, piece) ||
	       digest_equal(digest_of(piece.at, piece.n), d);
}

int folder_load_list(const struct content *c, const struct file_ref *r,
		     struct digest *list)
{
	int fd = open(folder_path(c, &r->id, LIST_SUFFIX).s,
		      O_RDONLY | O_CLOEXEC);
	size_t n = file_list_size(r->size);
	int error = fd < 0 ? errno : folder_read(fd, list, n, 0);

	files_close(fd);
	return error == ENOENT || (error == 0 && !file_has_list(r, list))
		       ? EIO
		       : error;
}

/* The hash list is written without fsync, because it can be rebuilt or fetched
 * again after a crash. */
int folder_save_list(const struct content *c, const struct file_ref *r,
		     const struct digest *list)
{
	int fd = open(folder_path(c, &r->id, LIST_SUFFIX).s,
		      O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	int error = fd < 0 ? errno
			   : folder_write(fd, list, file_list_size(r->size), 0);

	files_close(fd);
	return error;
}
