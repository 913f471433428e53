#include "engine/member/address.h"

#include "base/commands.h"
#include "base/crypto.h"
#include "io/net/interfaces.h"
#include "io/net/listener.h"
#include "io/net/lookup.h"
#include "io/os/clock.h"

#include <string.h>

/* what: to do with it. A service that ends with ERR_CONFIG is not started
 * again, and a name server may just be late. */
static enum err explain(enum err e, const char *what, const char *text,
			struct buf *why)
{
	if (e == ERR_OK)
		return ERR_OK;
	buf_fmt(why, "cannot %s %s: %s", what, text, err_text(e));
	return e == ERR_RESOLVER ? e : ERR_CONFIG;
}

enum err address_listen(const struct config *c, struct places *listen,
			struct buf *why)
{
	const char *text = c->peer.listen;
	char host[HOST_MAX] = "";
	bool itself = false;
	uint16_t port;
	enum err e = hostport_split(text, true, host, &port);
	enum err status;

	if (e == ERR_OK)
		e = listener_resolve(host, port, listen->v, &listen->n,
				     &itself);
	status = explain(e, "listen on", text, why);
	for (size_t i = 0; status == ERR_OK && i < listen->n; i++)
		if (!config_may_listen(c, &listen->v[i]))
			status = ERR_CONFIG;
	if (e != ERR_OK || status == ERR_OK)
		return status;
	if (itself)
		buf_fmt(why, LISTENER_OWN_NAME, host);
	else
		buf_fmt(why,
			"will not listen on %s: without a key, anyone who can "
			"connect could read and publish; set [security] "
			"key_file (" PEER_COMMAND " --genkey generates a key), "
			"or insecure = yes",
			text);
	return status;
}

/* --- which address to go by ------------------------------------------- */

/* How well it does for others: they do not reach loopback, and seeds of the
 * other family may not reach us. */
static int worth(const struct addr *a, const struct addr *own)
{
	return 2 * !addr_is_loopback(a) + (a->family == own->family);
}

void address_outward(const struct config *c, struct addr *a)
{
	bool itself = a->family == ADDR_V4 && addr_is_loopback(a) &&
		      strncmp(c->peer.listen, "0.0.0.0:", 8) == 0 &&
		      *c->peer.advertise == '\0' && c->seed_count > 0;
	struct addr v[SOCK_RESOLVE_MAX];
	size_t n;

	for (size_t i = 1; i < c->seed_count; i++)
		itself &= strcmp(c->seeds[i].host, c->seeds[0].host) == 0;
	n = itself ? lookup_last(c->seeds[0].host, 0, v) : 0;
	while (n > 0 && !listener_is_own_name(c->seeds[0].host, &v[n - 1]))
		n--;
	if (n > 0)
		interfaces_outward(a);
}

/* Listening everywhere: the address our connections to the seeds come from.
 * Should a seed see another one, the core learns it from its answer. False:
 * there is no way to any seed; that address is loopback. */
static bool toward_seeds(const struct config *c, struct addr *self)
{
	struct addr own = *self, a;
	int best = -1;

	*self = addr_loopback(&own);
	lookup_seeds(c, clock_ms() + LOOKUP_GUESS_MS);
	for (size_t i = 0; i < c->seed_count; i++) {
		struct addr seeds[SOCK_RESOLVE_MAX];
		size_t n =
			lookup_last(c->seeds[i].host, c->seeds[i].port, seeds);

		for (size_t k = 0; k < n; k++) {
			if (sock_local_toward(&seeds[k], &a) != ERR_OK ||
			    worth(&a, &own) <= best)
				continue;
			best = worth(&a, &own);
			a.port = own.port;
			*self = a;
		}
	}
	address_outward(c, self);
	return best >= 0;
}

static bool has_family(const struct addr *v, size_t n, const struct addr *like)
{
	for (size_t i = 0; i < n; i++)
		if (v[i].family == like->family)
			return true;
	return false;
}

/* Of several addresses the one with whose family most seeds can be asked. */
static void most_common(const struct config *c, const struct places *listen,
			struct addr *self)
{
	size_t count[SOCK_RESOLVE_MAX] = { 0 }, best = 0;
	uint16_t port = self->port;

	lookup_seeds(c, clock_ms() + LOOKUP_GUESS_MS);
	for (size_t i = 0; i < c->seed_count; i++) {
		struct addr seeds[SOCK_RESOLVE_MAX];
		size_t n =
			lookup_last(c->seeds[i].host, c->seeds[i].port, seeds);

		for (size_t k = 0; k < listen->n; k++)
			count[k] += has_family(seeds, n, &listen->v[k]);
	}
	for (size_t k = 1; k < listen->n; k++)
		if (count[k] > count[best])
			best = k;
	*self = listen->v[best];
	self->port = port;
}

enum err address_advertised(const struct config *c, struct addr *self,
			    struct buf *why)
{
	const char *text = c->peer.advertise;
	struct addr addrs[SOCK_RESOLVE_MAX];
	char host[HOST_MAX];
	uint16_t port;
	size_t n = 0;
	enum err e;

	if (c->peer.relay == RELAY_MODE_YES && *c->security.key_file == '\0') {
		buf_str(why,
			"[store] use_relay = yes needs [security] key_file");
		return ERR_CONFIG;
	}
	if (*text == '\0')
		return ERR_OK;
	e = hostport_split(text, true, host, &port);
	if (e == ERR_OK)
		e = lookup(host, port, NULL, LOOKUP_SLOW_MS, addrs, &n);
	if (e == ERR_OK)
		*self = addrs[0];
	return explain(e, "advertise", text, why);
}

enum err address_self(const struct config *c, const struct places *listen,
		      const struct addr *bound, struct node_options *out,
		      struct buf *why)
{
	struct addr self = *bound;
	enum err status = address_advertised(c, &self, why);

	if (status != ERR_OK)
		return status;
	out->config = c;
	out->self.incarnation = (uint64_t)clock_wall_ms();
	crypto_random(&out->rng_seed, sizeof out->rng_seed);
	if (c->peer.advertise[0] != '\0') {
		if (self.port == 0)
			self.port = bound->port;
	} else if (addr_is_wildcard(bound)) {
		out->learn_address = true;
		if (!toward_seeds(c, &self))
			buf_str(why, "no route to any seed; waiting for one");
	} else if (listen->n > 1) {
		most_common(c, listen, &self);
	}
	out->self.addr = self;
	return ERR_OK;
}

/* A daemon's address follows from its name, so that it survives restarts. */
void address_relayed(const struct config *c, bool daemon,
		     struct node_options *out)
{
	const char *name = c->peer.about.name;
	struct hash id = hash_of(name, strlen(name));
	struct addr a;

	if (!daemon || *name == '\0')
		crypto_random(&id, sizeof id);
	a = addr_relayed(id.b, out->self.addr.port);
	if (c->peer.relay == RELAY_MODE_YES) {
		out->self.addr = a;
		out->learn_address = false;
	} else if (config_may_relay(c)) {
		out->relayed = a;
	}
}
