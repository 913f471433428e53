/* Tracks the bytes of one download, and chooses what each connection requests
 * next (R29). A file consists of *pieces*, the unit of verification, and each
 * piece of *blocks*, the unit of requests.
 *
 * pieces_claim assigns free blocks to one source, so no range is outstanding
 * twice. pieces_receive marks them as received. Once a piece is full, the
 * caller checks its digest, and pieces_verify keeps the piece or frees it
 * again. When a connection ends, pieces_release_claims frees its claims;
 * received blocks stay.
 *
 * Like all of core/files, this does no I/O and takes no locks. content.mu
 * guards a download once it is shared; see engine/files/content.h. */
#ifndef CORE_PIECES_H
#define CORE_PIECES_H

#include "base/rng.h"
#include "wire/file_ref.h"

#define BLOCK_BYTES 2048 /* the unit in which ranges are requested */
#define SOURCES_MAX 4    /* the most connections that one download has */
#define PIECE_BLOCKS (PIECE_BYTES / BLOCK_BYTES)
#define BITMAP_MAX (FILE_BYTES_MAX / PIECE_BYTES / 8)
#define SUMMARY_BYTES 128

struct extent {
	uint64_t offset;
	uint32_t length; /* in bytes; an extent never crosses a piece's end */
};

struct pieces {
	uint64_t size;
	uint64_t held; /* received bytes, verified or not */
	uint32_t count, verified;
	uint8_t *have; /* a bit for each verified piece */
	/* A bit for each piece that is verified or in progress. */
	uint8_t *begun;
	/* The pieces in progress (struct open_piece), oldest first. */
	struct buf open;
	/* Do not split a piece among sources, so that a faulty source spoils
	 * only its own pieces. The caller sets this after wrong bytes, and
	 * pieces_reset keeps it. */
	bool exclusive;
	/* For each source, a borrowed bitmap of the pieces it has, or NULL. */
	const uint8_t *offers[SOURCES_MAX];
	/* For each source: request consecutive pieces where possible instead of
	 * random ones, because adjacent pieces compress best together. */
	bool in_order[SOURCES_MAX];
	uint32_t last[SOURCES_MAX];
};

static inline bool bitmap_has(const uint8_t *bits, uint32_t i)
{
	return (bits[i / 8] & 1U << i % 8) != 0;
}

/* Resets p for a download of `size` bytes. p must be zeroed or already in use.
 * Returns false when out of memory. */
bool pieces_reset(struct pieces *p, uint64_t size);
void pieces_free(struct pieces *p);
/* Assigns up to `most` bytes to a source, and stores the range in *out. Returns
 * false if the source offers no block that it may claim, or when out of
 * memory. */
bool pieces_claim(struct pieces *p, unsigned source, uint32_t most,
		  struct rng *rng, struct extent *out);
/* Marks the claimed extent s as received. Returns true if its piece is now
 * complete and can be verified. */
bool pieces_receive(struct pieces *p, struct extent s);
/* Extends the claim *s over the free blocks that follow in its piece, to
 * request their chunk hashes. Returns false if the piece's hashes have already
 * come. */
bool pieces_claim_sketch(struct pieces *p, unsigned source, struct extent *s);
/* Marks the blocks of s that are set in `filled` as received, and releases the
 * others. Returns true if the piece is now complete. */
bool pieces_receive_sketch(struct pieces *p, struct extent s,
			   const bool filled[PIECE_BLOCKS]);
/* Releases the rest of the claimed extent s when a reply covers only its first
 * `length` bytes. */
void pieces_shorten_claim(struct pieces *p, struct extent s, uint32_t length);
/* Records whether a piece is correct. If it is not, it is fetched again. */
void pieces_verify(struct pieces *p, uint32_t piece, bool correct);
/* Frees the outstanding extents of a source whose connection has ended. */
void pieces_release_claims(struct pieces *p, unsigned source);

/* Writes a fixed-size bitmap of the fully received ranges of the file. Each bit
 * covers BLOCK_BYTES, doubled until the bitmap spans the whole file. */
void pieces_summarize(const struct pieces *p, uint8_t summary[SUMMARY_BYTES]);
/* `bytes` holds `range` of an incomplete file. Zeroes those bytes that the
 * bitmap `summary` does not mark as received. */
void summary_zero_missing(const uint8_t summary[SUMMARY_BYTES], uint64_t size,
			  struct extent range, char *bytes);
/* Clears the bit in `pieces` of each piece whose first byte is not marked as
 * received in `summary`. */
void summary_filter_pieces(const uint8_t summary[SUMMARY_BYTES], uint64_t size,
			   uint8_t *pieces, uint32_t count);

#endif
