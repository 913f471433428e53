#include "sim/edge_values.h"

#include "core/values/table/edge_table.h"
#include "core/values/table/value_verdict.h"
#include "sim/sim.h"

enum kind { COMMON, ADDRESSED, OF_AGENT };

static enum kind kind_of(const struct sim *s, uint32_t key)
{
	return s->options.edges > 0 && key % 4 <= OF_AGENT ? key % 4 : COMMON;
}

static uint32_t place_of(const struct sim *s, uint32_t key)
{
	const struct options *o = &s->options;

	return o->servers + key / 4 % (o->peers - o->servers);
}

static struct value_table *table_of(const struct sim *s, uint32_t peer)
{
	return node_values(s->peers.v[peer].node);
}

bool edge_values_name_key(const struct sim *s, uint32_t key, struct buf *out)
{
	if (kind_of(s, key) == ADDRESSED)
		buf_fmt(out, "%sseedpeer.edge.%s.key.%u",
			key % 3 == 0 ? "file~" : "",
			edges_name(place_of(s, key)).s, key);
	else if (kind_of(s, key) == OF_AGENT)
		buf_fmt(out, "seedpeer.deploy.result.%u.%s", key,
			edges_name(place_of(s, key)).s);
	return kind_of(s, key) != COMMON;
}

bool edge_values_may_have(const struct sim *s, uint32_t peer, uint32_t key)
{
	const struct peer *p = &s->peers.v[peer];

	return !peer_is_edge(p) || kind_of(s, key) == COMMON ||
	       place_of(s, key) == p->place;
}

bool edge_values_may_write(const struct sim *s, uint32_t peer, uint32_t key)
{
	const struct peer *p = &s->peers.v[peer];

	return !peer_is_edge(p) ||
	       (kind_of(s, key) == OF_AGENT && place_of(s, key) == p->place);
}

/* The node's first step then changes the role, as a new key would. */
void edge_values_restore_role(struct sim *s, uint32_t peer,
			      const struct image *disk)
{
	struct addr address = edges_address(s->peers.v[peer].place);
	struct edge_id id = edge_id_of_address(&address);

	if (disk->partial)
		table_set_role(table_of(s, peer), &id);
}

void edge_values_started(struct sim *s, uint32_t peer)
{
	struct member_record edge = { .id.addr = edges_address(0),
				      .about = "edge" };
	struct event ev = { .kind = EV_SEED,
			    .seed.machines =
				    &(struct member_list){ &edge, 1 } };

	if (!s->replicas.edge_remembered)
		return;
	s->replicas.v[peer].knows_edge = true;
	peers_step(s, peer, &ev, &(struct cause){ NOBODY, NOBODY, 0 });
}

static void note_change(struct sim *s, uint32_t peer)
{
	peers_step(s, peer, &(struct event){ .kind = EV_VALUES },
		   &(struct cause){ NOBODY, NOBODY, 0 });
}

void edge_values_erase(struct sim *s, uint32_t peer)
{
	struct value_table *t = table_of(s, peer);

	if (!t->has_foreign_keys)
		return;
	t->has_foreign_keys = false;
	for (uint32_t slot = 0; table_at(t, slot) != nullptr; slot++) {
		if (!table_must_erase(t, table_at(t, slot)))
			continue;
		if (table_erase(t, slot) != ERR_OK)
			check_failed(s, "R35", "edge %u cannot erase", peer);
		s->replicas.erased++;
	}
	note_change(s, peer);
}

void edge_values_declare_complete(struct sim *s)
{
	uint32_t waiting = NOBODY;

	for (uint32_t i = 0; i < s->peers.alive_n; i++) {
		uint32_t peer = s->peers.alive[i];

		if (peer_is_edge(&s->peers.v[peer]))
			continue;
		if (s->replicas.v[peer].now.complete)
			return;
		waiting = peer;
	}
	if (waiting == NOBODY)
		return;
	table_set_complete(table_of(s, waiting));
	s->replicas.v[waiting].now.complete = true;
	s->replicas.declared++;
	note_change(s, waiting);
}

/* An agent's record that the full members lack is a lack of theirs. */
const char *edge_values_find_lack(const struct sim *s, uint32_t peer,
				  const uint32_t *best)
{
	const uint32_t *held = s->replicas.v[peer].now.held;
	const struct value_table *t = table_of(s, peer);
	uint64_t newer = 0;

	for (uint32_t key = 0; key < s->options.keys; key++) {
		const struct write *w = &s->replicas.writes[held[key]];

		if (!edge_values_may_have(s, peer, key)) {
			if (held[key] != 0)
				return "the erasure of a private key";
		} else if (!values_covers(s, held[key], best[key])) {
			return "a winning record";
		} else if (held[key] != best[key]) {
			if (!table_find(t, values_record(w).key)->newer)
				return "the flag of a newer record";
			newer++;
		}
	}
	if (t->newer != newer)
		return "the removal of a flag";
	return values_outlook_of(s, peer).compared ? nullptr
						   : "a finished comparison";
}
