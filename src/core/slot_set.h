/* The slots of a node's links, and sets of them. Pure.
 *
 * Neighbors have the first LINK_SLOTS slots, and edges the others (R35). A
 * link_set has bits only for neighbors, so an edge cannot enter a count, a tree
 * or a vote that uses one. A struct slot_set can hold any slot. */
#ifndef CORE_SLOT_SET_H
#define CORE_SLOT_SET_H

#include <stddef.h>
#include <stdint.h>

#define LINK_SLOTS 16
/* With the neighbors' slots and LINK_NONE, these fit into a byte. */
#define EDGE_SLOTS 234
#define ALL_SLOTS (LINK_SLOTS + EDGE_SLOTS)
#define LINK_NONE 0xff /* the slot of a connection that is no link */

typedef uint16_t link_set;

/* Returns the set of that neighbor. It is empty for any other slot. */
static inline link_set link_bit(uint8_t slot)
{
	return (link_set)(slot < LINK_SLOTS ? 1u << slot : 0);
}

static inline bool is_edge_slot(uint8_t slot)
{
	return slot >= LINK_SLOTS && slot < ALL_SLOTS;
}

#define SLOT_SET_WORDS 4

/* A bit for each slot. Use it only where edges take part: each run and each
 * want holds several sets, which as a link_set cost a sixteenth. */
struct slot_set {
	uint64_t words[SLOT_SET_WORDS];
};

static inline bool slot_set_has(const struct slot_set *set, uint8_t slot)
{
	return (set->words[slot / 64] >> slot % 64 & 1) != 0;
}

/* Adds the slot, unless it is LINK_NONE. */
static inline void slot_set_add(struct slot_set *set, uint8_t slot)
{
	set->words[slot / 64] |= (uint64_t)(slot < ALL_SLOTS) << slot % 64;
}

static inline void slot_set_remove(struct slot_set *set, uint8_t slot)
{
	set->words[slot / 64] &= ~(UINT64_C(1) << slot % 64);
}

static inline void slot_set_add_all(struct slot_set *set,
				    const struct slot_set *more)
{
	for (size_t i = 0; i < SLOT_SET_WORDS; i++)
		set->words[i] |= more->words[i];
}

static inline void slot_set_remove_all(struct slot_set *set,
				       const struct slot_set *unwanted)
{
	for (size_t i = 0; i < SLOT_SET_WORDS; i++)
		set->words[i] &= ~unwanted->words[i];
}

static inline bool slot_set_is_empty(const struct slot_set *set)
{
	const uint64_t *w = set->words;

	return (w[0] | w[1] | w[2] | w[3]) == 0;
}

/* Moves the lowest slot of the set to *slot. Returns false if there is none. */
static inline bool slot_set_take(struct slot_set *set, uint8_t *slot)
{
	uint64_t *w = set->words;

	if (slot_set_is_empty(set))
		return false;
	while (*w == 0)
		w++;
	*slot = (uint8_t)((w - set->words) * 64 + __builtin_ctzll(*w));
	*w &= *w - 1;
	return true;
}

static inline struct slot_set slot_set_of(uint8_t slot)
{
	struct slot_set set = {};

	slot_set_add(&set, slot);
	return set;
}

static inline struct slot_set slot_set_of_links(link_set links)
{
	return (struct slot_set){ .words = { links } };
}

/* Returns the slots of `set`, and those of the neighbors in `links`. */
static inline struct slot_set slot_set_with(struct slot_set set, link_set links)
{
	set.words[0] |= links;
	return set;
}

static inline link_set slot_set_neighbors(const struct slot_set *set)
{
	return (link_set)set->words[0];
}

static inline struct slot_set slot_set_edges(struct slot_set set)
{
	set.words[0] -= slot_set_neighbors(&set);
	return set;
}

#endif
