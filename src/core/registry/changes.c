#include "core/registry/changes.h"

void changes_add(struct changes *c, const struct identity *id,
		 enum member_state state)
{
	c->ring[c->count++ % CHANGES_KEPT] =
		(struct change){ id->incarnation, id->addr, state };
}

void changes_age(struct changes *c, int64_t now_ms, int64_t age_ms)
{
	if (now_ms - c->aged_ms < age_ms)
		return;
	c->old = c->aging;
	c->aging = c->count;
	c->aged_ms = now_ms;
}

bool changes_next(const struct changes *c, uint64_t *at,
		  struct member_record *out)
{
	const struct change *change;

	if (*at >= c->count) {
		*at = c->count;
		return false;
	}
	if (c->count - *at > CHANGES_KEPT)
		*at = c->count - CHANGES_KEPT;
	change = &c->ring[(*at)++ % CHANGES_KEPT];
	out->id = (struct identity){ change->incarnation, change->addr };
	out->state = change->state;
	out->about[0] = '\0';
	return true;
}
