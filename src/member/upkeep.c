#include "member/upkeep.h"

#include "member/hub.h"
#include "member/seeds.h"

/* These need a restart: the member's address and identity, the sizes of tables,
 * and signing, since a run signs all of its messages or none (R18). */
static const char *const fixed[] = {
	"peer.listen",
	"peer.advertise",
	"peer.network",
	"peer.name",
	"peer.tags",
	"peer.state_dir",
	"overlay.max_candidates",
	"gossip.max_runs",
	"store.persist",
	"security.sign",
	"security.require_signed",
	"control.clients",
	NULL,
};

static const char *const foreign[] = { "seed", NULL };

static void spread_seed_names(void *ctx, struct config *c)
{
	const struct member *me = ctx;

	if (me->seeds != NULL)
		seeds_spread(me->seeds, c);
}

void upkeep_init(struct upkeep *u, struct member *me, const struct options *o)
{
	u->me = me;
	me->config = &o->config;
	renewal_init(&u->renewal, me);
	reload_init(&u->reload, o, fixed, foreign);
	u->reload.complete = spread_seed_names;
	u->reload.ctx = me;
}

int upkeep_watch(const struct upkeep *u, struct pollfd fds[UPKEEP_FDS])
{
	int memory = memory_wait(u->me), renewal = renewal_wait(&u->renewal);

	fds[0] = (struct pollfd){ seeds_moved_fd(u->me->seeds), POLLIN, 0 };
	fds[1] = (struct pollfd){ u->me->no_key_fd, POLLIN, 0 };
	if (memory < 0)
		return renewal;
	return renewal >= 0 && renewal < memory ? renewal : memory;
}

static void configure(struct member *me, const struct config *c)
{
	if (c == NULL)
		return;
	if (me->hub == NULL) { /* a client, at present */
		me->config = c;
		return;
	}
	hub_configure(me->hub, c);
	server_limit(me->server, c->peer.connections_max,
		     c->peer.per_source_max);
	log_configure(me->log, &c->log);
	if (me->to_peers.keys != NULL &&
	    keys_move(me->to_peers.keys, c->security.key_file) != ERR_OK)
		log_warn(me->log, "keys", "%s", err_text(ERR_NOMEM));
}

void upkeep_go_on(struct upkeep *u)
{
	if (seeds_have_moved(u->me->seeds))
		configure(u->me, reload_complete(&u->reload, u->me->log));
	renewal_look(&u->renewal);
	renewal_go_on(&u->renewal);
	memory_go_on(u->me);
}

const struct config *upkeep_reload(struct upkeep *u)
{
	const struct config *c = reload_read(&u->reload, u->me->log);

	configure(u->me, c);
	renewal_reload(&u->renewal);
	return c;
}

void upkeep_end(struct upkeep *u)
{
	reload_end(&u->reload);
}
