#include "seed/name_search.h"

#include "io/net/seed_names.h"
#include "io/os/clock.h"
#include "io/transport/seed_talk.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void add_members(struct name_search *x, const struct msg_peer_list *page,
			const char *name, bool local)
{
	for (size_t i = 0; i < page->members.n; i++) {
		const struct member_record *m = &page->members.v[i];
		size_t at = 0;

		/* Old seeds ignore the name in the request. */
		if (about_compare_names(m->about, name) != 0 ||
		    (addr_is_loopback(&m->id.addr) && !local))
			continue;
		while (at < x->n && !addr_equal(&x->v[at].addr, &m->id.addr))
			at++;
		if (at == NAME_SEARCH_MAX)
			x->unsure = true;
		else if (at == x->n)
			x->v[x->n++].addr = m->id.addr;
	}
}

/* Asks each configured seed, which may include this one. With a search, it adds
 * the members that they name; without one, it takes their holders. */
static void ask_seeds(struct seed *s, const struct message *request,
		      struct name_search *x, struct waker *w)
{
	struct config *c = malloc(sizeof *c);
	struct addr anywhere = { 0 }, who;
	struct asker as = { &s->to_us, &anywhere, .skips_holders = x != NULL };

	if (c == NULL)
		return;
	*c = *s->config;
	seed_names_spread_all(c, clock_ms() + c->overlay.seed_timeout_ms);
	for (size_t i = 0; c->seed_count > 1 && i < c->seed_count; i++) {
		struct message reply = { 0 };

		if (seed_talk(&c->seeds[i], &as, request, MSG_PEER_LIST, w,
			      c->overlay.seed_timeout_ms, &reply,
			      &who) == ERR_OK &&
		    x != NULL &&
		    !network_differs(c->peer.network, reply.peer_list.network))
			add_members(x, &reply.peer_list,
				    request->get_peer_list.name,
				    addr_is_loopback(&who));
		message_clear(&reply);
	}
	free(c);
}

/* Any question brings the table along, so this one asks for nothing. */
void name_search_copy_holders(struct seed *s, struct waker *w)
{
	struct message m = { MSG_GET_PEER_LIST,
			     .get_peer_list = { .has_since = true,
						.since = SEQ_MAX } };

	ask_seeds(s, &m, NULL, w);
}

static void add_own_members(struct name_search *x, struct seed *s,
			    const struct msg_get_peer_list *request)
{
	struct member_record *room = malloc(MEMBERS_MAX * sizeof *room);
	struct msg_peer_list page = { .count = 0 };

	if (room == NULL) {
		x->unsure = true;
		return;
	}
	mutex_lock(&s->mu);
	registry_members(s->registry, request, room, &page);
	mutex_unlock(&s->mu);
	add_members(x, &page, request->name, true);
	free(room);
}

static void identify(struct name_search *x, struct name_runner *r,
		     struct seed *s, struct waker *w)
{
	int64_t ms = s->config->seed.verify_connect_ms;
	struct probe_limits limits = { ms, ms, 2 * ms, .key = r->key };
	struct identity id;
	enum probe_outcome o =
		probe_run(NULL, &s->to_peers, &r->addr, w, &limits, &id);

	x->unsure |= o != PROBE_ALIVE && o != PROBE_REFUSED;
	for (const struct name_runner *other = x->v; other < r; other++)
		if (strcmp(other->key, r->key) == 0)
			*r->key = '\0';
	if (*r->key != '\0') {
		x->identities++;
		x->found = r;
	}
}

void name_search_run(struct name_search *x, struct seed *s, const char *name,
		     struct waker *w)
{
	struct message m = { MSG_GET_PEER_LIST,
			     .get_peer_list.has_after = true };

	*x = (struct name_search){ .n = 0 };
	(void)snprintf(m.get_peer_list.name, sizeof m.get_peer_list.name, "%s",
		       name);
	add_own_members(x, s, &m.get_peer_list);
	ask_seeds(s, &m, x, w);
	for (size_t i = 0; i < x->n; i++)
		identify(x, &x->v[i], s, w);
}
