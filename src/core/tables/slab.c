#include "core/tables/slab.h"

#include "base/array.h"

#include <stdlib.h>
#include <string.h>

void slab_free(struct slab *s)
{
	for (size_t i = 0; i < s->block_count; i++)
		free(s->blocks[i]);
	free(s->blocks);
	*s = slab_of(s->item_bytes);
}

static char *add_block(struct slab *s)
{
	size_t cap = s->block_cap * 2 + 4;

	if (s->block_count == s->block_cap &&
	    !ARRAY_RESIZE(s->blocks, s->block_cap, cap))
		return NULL;
	s->blocks[s->block_count] = malloc(SLAB_BLOCK_ITEMS * s->item_bytes);
	return s->blocks[s->block_count] ? s->blocks[s->block_count++] : NULL;
}

uint32_t slab_take(struct slab *s)
{
	uint32_t number = s->fresh;

	if (s->returned > 0) {
		number = s->returned - 1;
		memcpy(&s->returned, slab_at(s, number), sizeof s->returned);
	} else {
		if (number == SLAB_NONE ||
		    (number / SLAB_BLOCK_ITEMS == s->block_count &&
		     !add_block(s)))
			return SLAB_NONE;
		s->fresh++;
	}
	memset(slab_at(s, number), 0, s->item_bytes);
	return number;
}

void slab_give(struct slab *s, uint32_t number)
{
	memcpy(slab_at(s, number), &s->returned, sizeof s->returned);
	s->returned = number + 1;
}
