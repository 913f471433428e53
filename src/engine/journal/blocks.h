/* The block file of the journal, which holds the frames of large batches. They
 * are written once, to the lowest free blocks, and a row keeps a reference to
 * them (docs/formats.md). One thread at a time. ERR_SYSTEM comes with errno. */
#ifndef JOURNAL_BLOCKS_H
#define JOURNAL_BLOCKS_H

#include "base/buf.h"

#define BLOCK_BYTES 4096

/* A power loss can bring a dropped row back, so its blocks are free only after
 * an fsync that began after the drop. */
enum block_state {
	BLOCK_FREE,
	BLOCK_USED,
	BLOCK_DROPPED,
	BLOCK_SYNCING,
	BLOCK_STATES
};

struct blocks {
	int fd;            /* -1: the file does not exist */
	struct buf states; /* a byte for each block */
	size_t counts[BLOCK_STATES];
	size_t first_free; /* no block before it is free */
	uint64_t serial;   /* of the last write */
};

struct block_ref {
	const uint8_t *bytes;
	size_t n;
};

/* All blocks count as free until they are marked. `flags` are those of open; a
 * missing file is an error only with O_CREAT. */
enum err MUST_CHECK blocks_open(struct blocks *b, const char *path, int flags);
void blocks_close(struct blocks *b);
uint64_t blocks_size(const struct blocks *b);
uint64_t blocks_bytes(const struct blocks *b, enum block_state state);
/* Returns how much can be written if the file may grow to max_size. */
uint64_t blocks_room(const struct blocks *b, uint64_t max_size);

/* Writes n bytes, and appends their reference to *ref. Also ERR_NOMEM. */
enum err MUST_CHECK blocks_write(struct blocks *b, const void *bytes, size_t n,
				 struct buf *ref);
/* Writes the bytes that blocks_read has returned to the same blocks again. */
enum err MUST_CHECK blocks_rewrite(const struct blocks *b, struct block_ref ref,
				   const void *bytes);
/* Replaces *out. ERR_SYNTAX: the blocks are missing, or hold something else.
 * Also ERR_NOMEM. */
enum err MUST_CHECK blocks_read(const struct blocks *b, struct block_ref ref,
				struct buf *out);
void blocks_mark(struct blocks *b, struct block_ref ref,
		 enum block_state state);
/* Moves all blocks of one state into another. */
void blocks_advance(struct blocks *b, enum block_state from,
		    enum block_state to);
/* Cuts the free blocks off the end of the file. */
enum err MUST_CHECK blocks_trim(struct blocks *b);

uint64_t block_ref_serial(struct block_ref ref);
/* Returns the file offset just past the last byte of the reference. */
uint64_t block_ref_end(struct block_ref ref);

#endif
