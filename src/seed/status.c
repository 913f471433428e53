#include "io/log/figures.h"
#include "seed/seed.h"

static size_t count_edges(struct seed *s)
{
	size_t n;

	mutex_lock(&s->mu);
	n = registry_count(s->registry) - registry_count_full(s->registry);
	mutex_unlock(&s->mu);
	return n;
}

void seed_tell(void *ctx, struct figures *f)
{
	struct seed *s = ctx;
	struct seed_counters *c = &s->counters;
	char ids[KEYS_IDS_MAX];
	struct server_stats net = server_stats(s->server);
	/* clang-format off */
	const struct figure all[] = {
	GAUGE("count", "listed_peers", "Peers in the list", seed_count_listed(s)),
	GAUGE("edges", "listed_edges", "Edges among the peers in the list", count_edges(s)),
	COUNTER("registers", "registers", "Registrations answered, including renewals", atomic_load(&c->registers)),
	COUNTER("lists", "lists", "Peer lists sent", atomic_load(&c->lists)),
	COUNTER("deaths", "deaths", "Deaths reported by peers", atomic_load(&c->deaths)),
	COUNTER("deaths_confirmed", "deaths_confirmed", "Reported peers that were dead", atomic_load(&c->deaths_confirmed)),
	COUNTER("deaths_refuted", "deaths_refuted", "Reported peers that were alive", atomic_load(&c->deaths_refuted)),
	GAUGE("connections", "connections", "Open connections", net.connections),
	COUNTER("refused", "connections_refused", "Connections closed for lack of resources", net.refused),
	GAUGE("relay_lines", "relay_lines", "Peers that can be reached through this seed", s->relay.tunnel_count),
	GAUGE("relay_splices", "relay_splices", "Connections that this seed relays", s->relay.call_count),
	COUNTER("relay_bytes", "relay_bytes", "Bytes relayed", s->relay.bytes),
	COUNTER("relay_refused", "relay_refused", "Tunnels and connections refused at the limits of the relay", s->relay.refused),
	GAUGE("threads", "threads", "Threads of the process", figures_threads()),
	GAUGE("fds", "open_fds", "File descriptors in use", figures_fds()),
	{ 0 }
	};
	/* clang-format on */

	figures_text(f, "address", addr_text(&s->self.addr).s);
	figures_text(f, "security", keys_security(s->to_us.keys, s->config));
	keys_ids(s->to_us.keys, ids);
	figures_text(f, "key_ids", ids);
	figures_add(f, all);
	reject_tell(&s->rejects, f);
	figures_close(f);
}

void seed_status(struct seed *s, struct buf *out)
{
	figures_print(seed_tell, s, false, out);
}
