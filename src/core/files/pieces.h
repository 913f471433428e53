/* Tracks the bytes of one download, and chooses what each connection requests
 * next (R29). Received bytes outlast their connection, and no range is
 * outstanding twice. Pure. */
#ifndef CORE_PIECES_H
#define CORE_PIECES_H

#include "base/rng.h"
#include "wire/file_ref.h"

#define BLOCK_BYTES 2048 /* requests are multiples of this */
#define SOURCES_MAX 4    /* connections of one download */
#define PIECE_BLOCKS (PIECE_BYTES / BLOCK_BYTES)
#define BITMAP_MAX (FILE_BYTES_MAX / PIECE_BYTES / 8)
#define SUMMARY_BYTES 128

struct extent {
	uint64_t offset;
	uint32_t length; /* it lies within one piece */
};

struct pieces {
	uint64_t size;
	uint64_t held; /* received bytes, verified or not */
	uint32_t count, verified;
	uint8_t *have;   /* a bit for each verified piece */
	uint8_t *begun;  /* and for each that is verified or open */
	struct buf open; /* in the order in which they were begun */
	/* Sources share no piece, so that a faulty one spoils only its own. Set
	 * it after wrong bytes; a reset keeps it. */
	bool exclusive;
	/* The pieces that each source has; borrowed, or NULL. */
	const uint8_t *offers[SOURCES_MAX];
	/* The source continues with the piece after its last if it can, because
	 * neighboring pieces compress best together. */
	bool in_order[SOURCES_MAX];
	uint32_t last[SOURCES_MAX];
};

static inline bool bitmap_has(const uint8_t *bits, uint32_t i)
{
	return (bits[i / 8] & 1U << i % 8) != 0;
}

/* Starts anew. p is zeroed or in use. Returns false when out of memory. */
bool pieces_reset(struct pieces *p, uint64_t size);
void pieces_free(struct pieces *p);
/* Assigns up to `most` bytes to a source. Returns false if it has none that are
 * neither here nor requested. */
bool pieces_claim(struct pieces *p, unsigned source, uint32_t most,
		  struct rng *rng, struct extent *out);
/* Records a claimed extent. Returns true if its piece can now be verified. */
bool pieces_receive(struct pieces *p, struct extent s);
/* Extends a claim for a sketch. Returns false if its piece has had one. */
bool pieces_claim_sketch(struct pieces *p, unsigned source, struct extent *s);
/* Like pieces_receive, but frees the blocks that a sketch has not filled. */
bool pieces_receive_sketch(struct pieces *p, struct extent s,
			   const bool filled[PIECE_BLOCKS]);
/* Frees the end of a claimed extent, of which only `length` bytes have come. */
void pieces_shorten(struct pieces *p, struct extent s, uint32_t length);
/* Records whether a piece is correct. If it is not, it is fetched again. */
void pieces_verify(struct pieces *p, uint32_t piece, bool correct);
/* Frees the outstanding extents of a source whose connection has ended. */
void pieces_abandon(struct pieces *p, unsigned source);

/* Sets a bit for each unit that is received in full. A unit is the smallest
 * power of two, from BLOCK_BYTES, for which the bits suffice. */
void pieces_summarize(const struct pieces *p, uint8_t summary[SUMMARY_BYTES]);
/* Zeroes the bytes in a range of the file that the summary does not cover. */
void summary_mask(const uint8_t summary[SUMMARY_BYTES], uint64_t size,
		  struct extent range, char *bytes);
/* Clears the bits of the pieces whose beginning the summary does not cover. */
void summary_filter(const uint8_t summary[SUMMARY_BYTES], uint64_t size,
		    uint8_t *pieces, uint32_t count);

#endif
