/* Shows that two machines run with one edge's key (R35).
 *
 * Both have the same address, so only one of them gets a tunnel and an entry.
 * While the other keeps asking, the seed lists a stand-in with the same name
 * and tags, at an address that nobody answers. Each reader of the list then
 * sees a duplicate name, as with cloned full members. The stand-in goes when
 * its lease lapses, or when its run has got the edge's address after all. */
#include "seed/service.h"

#include "io/os/clock.h"
#include "wire/machine.h"

#include <stdlib.h>

/* Returns whether the stand-in is new. */
static bool list_stand_in_locked(struct seed *s, struct member_record m,
				 uint64_t incarnation) NEEDS(s->mu)
{
	struct hash lease;

	m.id = (struct identity){ incarnation,
				  machine_clone_address(&m.id.addr) };
	if (registry_renew(s->registry, &m.id, clock_ms()) == ERR_OK)
		return false;
	crypto_random(&lease, sizeof lease);
	return registry_put_about(s->registry, &m.id, &lease, m.about,
				  clock_ms()) == ERR_OK;
}

/* Finds the entry at this address, with its tags. */
static bool find_member_locked(struct seed *s, const struct addr *a,
			       struct member_record *out) NEEDS(s->mu)
{
	struct member_record *room = malloc(MEMBERS_MAX * sizeof *room);
	/* No member has this name, so only the address selects. */
	struct msg_get_peer_list q = { .has_after = true,
				       .name = "*",
				       .addr = *a };
	struct msg_peer_list page = {};

	if (room != nullptr)
		registry_members(s->registry, &q, room, &page);
	if (page.members.n > 0)
		*out = page.members.v[0];
	free(room);
	return page.members.n > 0;
}

void clones_note_taken(struct seed *s, const struct identity *clone)
{
	struct member_record listed;
	bool is_new;

	mutex_lock(&s->mu);
	is_new = find_member_locked(s, &clone->addr, &listed) &&
		 list_stand_in_locked(s, listed, clone->incarnation);
	mutex_unlock(&s->mu);
	if (!is_new)
		return;
	log_event(s->log, LOG_WARN, KIND_WARNING, WAY_NONE, "duplicate",
		  &clone->addr,
		  "two machines use the invitation of %s; give each its own, "
		  "or exclude that name if it was stolen",
		  about_split(listed.about).name);
	verify_tell_namesake(s, &listed.id);
}

void clones_note_listed(struct seed *s, const struct identity *edge)
{
	struct identity stand_in = { edge->incarnation,
				     machine_clone_address(&edge->addr) };

	mutex_lock(&s->mu);
	(void)registry_remove(s->registry, &stand_in);
	mutex_unlock(&s->mu);
}
