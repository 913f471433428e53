#include "engine/journal/blocks.h"

#include "io/os/files.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

/* XXH3 hashes are stored on disk, and xxHash before 0.8.0 computes different
 * ones. */
#if XXH_VERSION_NUMBER < 800
#error "xxHash 0.8.0 or later is required"
#endif

/* A block reference is a sequence of little-endian 64-bit words: the write's
 * serial number, the hash of the data, and the offset and length of each
 * extent. */
enum { WORD_SERIAL, WORD_HASH, HEAD_WORDS };

struct extent {
	uint64_t offset, bytes;
};

/* --- encoding of block references --- */

static uint64_t ref_word_at(struct block_ref ref, size_t index)
{
	uint64_t value = 0;

	if (index < ref.n / sizeof value)
		memcpy(&value, ref.bytes + index * sizeof value, sizeof value);
	return le64toh(value);
}

static void append_ref_word(struct buf *ref, uint64_t value)
{
	value = htole64(value);
	buf_add(ref, &value, sizeof value);
}

static bool get_extent(struct block_ref ref, size_t index, struct extent *out)
{
	out->offset = ref_word_at(ref, HEAD_WORDS + 2 * index);
	out->bytes = ref_word_at(ref, HEAD_WORDS + 2 * index + 1);
	return out->bytes > 0;
}

static bool is_extent_in_file(const struct blocks *b, struct extent e)
{
	return e.offset % BLOCK_BYTES == 0 && e.offset <= blocks_size(b) &&
	       e.bytes <= blocks_size(b) - e.offset;
}

uint64_t block_ref_serial(struct block_ref ref)
{
	return ref_word_at(ref, WORD_SERIAL);
}

uint64_t block_ref_end(struct block_ref ref)
{
	struct extent e;
	uint64_t end = 0;

	for (size_t i = 0; get_extent(ref, i, &e); i++)
		end = e.offset + e.bytes; /* extents are in ascending order */
	return end;
}

/* --- allocation of blocks --- */

static size_t bytes_to_blocks(uint64_t bytes)
{
	return (size_t)((bytes + BLOCK_BYTES - 1) / BLOCK_BYTES);
}

static bool add_free_blocks(struct blocks *b, size_t n)
{
	if (n == 0)
		return true;
	if (!buf_reserve(&b->states, n))
		return false;
	memset(b->states.data + b->states.len, BLOCK_FREE, n);
	b->states.len += n;
	b->counts[BLOCK_FREE] += n;
	return true;
}

static void set_block_state(struct blocks *b, size_t block,
			    enum block_state state)
{
	b->counts[(size_t)b->states.data[block]]--;
	b->counts[state]++;
	b->states.data[block] = (char)state;
	if (state == BLOCK_FREE && block < b->first_free)
		b->first_free = block;
}

/* Allocates the first contiguous free blocks, for at most n bytes. At least one
 * block must be free. */
static struct extent allocate_extent(struct blocks *b, size_t n)
{
	const char *states = b->states.data;
	size_t first, end;

	while (states[b->first_free] != BLOCK_FREE)
		b->first_free++;
	first = end = b->first_free;
	while (end < b->states.len && states[end] == BLOCK_FREE &&
	       end - first < bytes_to_blocks(n))
		set_block_state(b, end++, BLOCK_USED);
	if (end - first < bytes_to_blocks(n))
		n = (end - first) * BLOCK_BYTES;
	return (struct extent){ (uint64_t)first * BLOCK_BYTES, n };
}

void blocks_mark(struct blocks *b, struct block_ref ref, enum block_state state)
{
	struct extent e;

	for (size_t i = 0; get_extent(ref, i, &e) && is_extent_in_file(b, e);
	     i++)
		for (size_t k = 0; k < bytes_to_blocks(e.bytes); k++)
			set_block_state(b, bytes_to_blocks(e.offset) + k,
					state);
}

void blocks_change_state(struct blocks *b, enum block_state from,
			 enum block_state to)
{
	for (size_t i = 0; b->counts[from] > 0; i++)
		if (b->states.data[i] == (char)from)
			set_block_state(b, i, to);
}

uint64_t blocks_size(const struct blocks *b)
{
	return (uint64_t)b->states.len * BLOCK_BYTES;
}

uint64_t blocks_bytes(const struct blocks *b, enum block_state state)
{
	return (uint64_t)b->counts[state] * BLOCK_BYTES;
}

uint64_t blocks_available_bytes(const struct blocks *b, uint64_t max_size)
{
	uint64_t size = blocks_size(b);

	return blocks_bytes(b, BLOCK_FREE) +
	       (max_size > size ? max_size - size : 0);
}

/* --- reading and writing the block file --- */

/* Writes an extent, padded with zeros to whole blocks, so that the kernel need
 * not read the last block first. */
static bool write_extent(int fd, const char *bytes, struct extent e)
{
	static char zeros[BLOCK_BYTES];
	size_t n = (size_t)e.bytes, padded = bytes_to_blocks(n) * BLOCK_BYTES;
	struct iovec parts[] = { { (void *)bytes, n }, { zeros, padded - n } };

	errno = ENOSPC; /* a short write sets no errno; report a full disk */
	return pwritev(fd, parts, 2, (off_t)e.offset) == (ssize_t)padded;
}

enum err blocks_write(struct blocks *b, const void *bytes, size_t n,
		      struct buf *ref)
{
	size_t available = b->counts[BLOCK_FREE];

	if (bytes_to_blocks(n) > available &&
	    !add_free_blocks(b, bytes_to_blocks(n) - available))
		return ERR_NOMEM;
	append_ref_word(ref, ++b->serial);
	append_ref_word(ref, XXH3_64bits(bytes, n));
	for (size_t done = 0; done < n;) {
		struct extent e = allocate_extent(b, n - done);

		if (!write_extent(b->fd, (const char *)bytes + done, e))
			return ERR_SYSTEM;
		append_ref_word(ref, e.offset);
		append_ref_word(ref, e.bytes);
		done += (size_t)e.bytes;
	}
	return ref->failed ? ERR_NOMEM : ERR_OK;
}

enum err blocks_rewrite(const struct blocks *b, struct block_ref ref,
			const void *bytes)
{
	const char *at = bytes;
	struct extent e;

	for (size_t i = 0; get_extent(ref, i, &e); i++, at += e.bytes)
		if (!write_extent(b->fd, at, e))
			return ERR_SYSTEM;
	return ERR_OK;
}

/* Appends an extent to *out. It loops, because a read that meets a bad sector
 * is short, and only the next read fails. */
static enum err read_extent(int fd, struct extent e, struct buf *out)
{
	if (!buf_reserve(out, (size_t)e.bytes))
		return ERR_NOMEM;
	for (uint64_t done = 0; done < e.bytes;) {
		ssize_t got = pread(fd, out->data + out->len,
				    (size_t)(e.bytes - done),
				    (off_t)(e.offset + done));

		if (got <= 0)
			return got < 0 ? ERR_SYSTEM : ERR_SYNTAX;
		out->len += (size_t)got;
		done += (size_t)got;
	}
	return ERR_OK;
}

enum err blocks_read(const struct blocks *b, struct block_ref ref,
		     struct buf *out)
{
	struct extent e;
	enum err result = ERR_OK;

	buf_reset(out);
	for (size_t i = 0; result == ERR_OK && get_extent(ref, i, &e); i++)
		result = is_extent_in_file(b, e) && out->len < blocks_size(b)
				 ? read_extent(b->fd, e, out)
				 : ERR_SYNTAX;
	if (result == ERR_OK &&
	    (out->len == 0 ||
	     XXH3_64bits(out->data, out->len) != ref_word_at(ref, WORD_HASH)))
		return ERR_SYNTAX;
	return result;
}

enum err blocks_trim(struct blocks *b)
{
	size_t n = b->states.len;

	while (n > 0 && b->states.data[n - 1] == BLOCK_FREE)
		n--;
	if (n < b->states.len && ftruncate(b->fd, (off_t)n * BLOCK_BYTES) != 0)
		return ERR_SYSTEM;
	b->counts[BLOCK_FREE] -= b->states.len - n;
	b->states.len = n;
	if (b->first_free > n)
		b->first_free = n;
	return ERR_OK;
}

enum err blocks_open(struct blocks *b, const char *path, int flags)
{
	struct stat st;

	b->fd = open(path, flags | O_CLOEXEC, 0600);
	if (b->fd < 0)
		return errno == ENOENT && (flags & O_CREAT) == 0 ? ERR_OK
								 : ERR_SYSTEM;
	if (fstat(b->fd, &st) != 0)
		return ERR_SYSTEM;
	errno = ENOMEM;
	return add_free_blocks(b, (size_t)(st.st_size / BLOCK_BYTES))
		       ? ERR_OK
		       : ERR_SYSTEM;
}

void blocks_close(struct blocks *b)
{
	files_close(b->fd);
	buf_free(&b->states);
	*b = (struct blocks){ .fd = -1 };
}
