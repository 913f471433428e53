/* A reference to a file's content, stored as the text "SIZE ID". Content is
 * split into pieces of PIECE_BYTES. The piece list has the digest of each
 * piece, and ID is the digest of that list. Pure. */
#ifndef WIRE_FILE_REF_H
#define WIRE_FILE_REF_H

#include "base/buf.h"
#include "wire/message.h"

struct file_ref {
	uint64_t size;
	struct digest id;
};

struct file_ref_text {
	char s[DECIMAL_MAX + 1 + DIGEST_HEX + 1];
};

struct file_ref_text file_ref_text(const struct file_ref *r);
/* Accepts only what file_ref_text writes. */
bool file_ref_parse(const void *text, size_t n, struct file_ref *out);

static inline uint32_t file_piece_count(uint64_t size)
{
	return (uint32_t)((size + PIECE_BYTES - 1) / PIECE_BYTES);
}

static inline uint32_t file_piece_size(uint64_t size, uint32_t piece)
{
	uint64_t rest = size - (uint64_t)piece * PIECE_BYTES;

	return rest < PIECE_BYTES ? (uint32_t)rest : PIECE_BYTES;
}

static inline size_t file_piece_list_bytes(uint64_t size)
{
	return file_piece_count(size) * sizeof(struct digest);
}

static inline bool file_piece_list_matches(const struct file_ref *r,
					   const struct digest *list)
{
	return digest_equal(digest_of(list, file_piece_list_bytes(r->size)),
			    r->id);
}

#endif
