#include "client/endpoint.h"

#include "client/client.h"
#include "io/clock.h"
#include "io/state.h"
#include "member/embedded.h"
#include "member/hub.h"
#include "gateway/local.h"
#include "member/seeds.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STEP_MS 50  /* waits check this often for a stop */
#define ASK_MS 5000 /* neighbors are asked this often what they have */

struct endpoint {
	struct endpoint_options o;
	bool attached; /* to a daemon: it publishes through the client */
	struct client *client;         /* NULL unless attached */
	struct member *_Atomic member; /* the caller's, or `stand_in` */
	atomic_bool stopped, stranded;
	/* The client's thread makes these two when the daemon stays away. */
	struct member *stand_in;
	struct local *local;
	/* Published through the caller's member since a neighbor had all: */
	_Atomic uint64_t ahead_messages, ahead_bytes;
	_Atomic int64_t ask_ms;
};

/* --- a member in place of the daemon --- */

/* It leaves port and state_dir to the daemon, which may return; so it cannot
 * sign. It fetches the history, in which the client finds its place. */
static void start_stand_in(struct endpoint *e)
{
	struct options *o = malloc(sizeof *o);

	if (o == NULL)
		return;
	*o = *e->o.options;
	o->any_port = o->receive = o->config.gossip.catch_up = true;
	o->config.peer.state_dir[0] = '\0';
	if (embedded_start(&e->stand_in, o, NULL, e->o.log) == EXIT_DONE)
		e->member = e->stand_in;
	free(o);
}

static int connect_own_member(void *ctx)
{
	struct endpoint *e = ctx;
	int fd = -1;

	if (e->member == NULL && !e->stopped)
		start_stand_in(e);
	local_end(e->local, clock_ms());
	local_free(e->local);
	e->local = e->member != NULL ? local_pair(e->member, &fd) : NULL;
	e->stranded = fd < 0;
	if (e->stranded && !e->stopped && e->o.stranded != NULL)
		e->o.stranded(e->o.observer.ctx);
	return fd;
}

/* --- questions --- */

struct member *endpoint_member(struct endpoint *e)
{
	return e->member;
}

uint16_t endpoint_daemon(struct endpoint *e)
{
	return e->client != NULL ? client_state(e->client).port : 0;
}

struct addr endpoint_daemon_address(struct endpoint *e)
{
	return client_state(e->client).address;
}

uint64_t endpoint_unsent(struct endpoint *e)
{
	return e->client != NULL ? client_state(e->client).unsent : 0;
}

bool endpoint_is_linked(struct endpoint *e)
{
	return e->member != NULL ? hub_neighbor_count(e->member->hub) > 0
				 : client_state(e->client).connected;
}

const char *endpoint_trouble(struct endpoint *e)
{
	const char *why;

	if (e->member == NULL)
		return "and the daemon of this machine does not answer";
	why = seeds_trouble(e->member->seeds);
	return why != NULL ? why + strlen(SEEDS_ALONE)
			   : "and no seed knows another peer";
}

bool endpoint_is_current(struct endpoint *e)
{
	return sub_is_current(e->o.sub) &&
	       (e->member == NULL || hub_stats(e->member->hub).current);
}

/* --- waiting --- */

/* Is there a neighbor, or a daemon that works or may return? A daemon confirms
 * or gives up its neighbors within its own timeouts; one that is silent for
 * longer hangs. */
static bool has_hope(struct endpoint *e, int64_t began_ms)
{
	const struct config *c = &e->o.options->config;
	struct client_state s;

	if (e->member != NULL)
		return endpoint_is_linked(e);
	s = client_state(e->client);
	if (!s.connected)
		return !e->stranded;
	return clock_ms() - (s.heard_ms > began_ms ? s.heard_ms : began_ms) <
	       c->liveness.timeout_ms + c->gossip.publish_wait_ms;
}

/* count: of the client's messages, or a seq of the member. */
static enum err wait_confirmed(struct endpoint *e, uint64_t count,
			       int64_t deadline_ms)
{
	int64_t began_ms = clock_ms(), hope_ms = began_ms;

	for (;;) {
		int64_t step_ms = clock_ms() + STEP_MS;

		step_ms = deadline_ms < step_ms ? deadline_ms : step_ms;
		if (e->attached
			    ? client_wait_confirmed(e->client, count, step_ms)
			    : hub_wait_taken(e->member->hub, count, step_ms))
			return ERR_OK;
		if (e->stopped)
			return ERR_STOPPED;
		if (clock_ms() >= deadline_ms)
			return ERR_TIMEOUT;
		if (deadline_ms != INT64_MAX || has_hope(e, began_ms))
			hope_ms = clock_ms();
		else if (clock_ms() - hope_ms >= e->o.options->wait_ms)
			return ERR_TIMEOUT;
	}
}

enum err endpoint_flush(struct endpoint *e, int64_t deadline_ms)
{
	return wait_confirmed(e,
			      e->attached ? client_state(e->client).added
					  : hub_ask_taken(e->member->hub),
			      deadline_ms);
}

enum err endpoint_wait_linked(struct endpoint *e)
{
	int64_t deadline_ms = clock_ms() + e->o.options->wait_ms;

	while (!e->stopped) {
		int64_t step_ms = clock_ms() + STEP_MS;

		if (e->member == NULL ||
		    hub_wait_neighbor(e->member->hub, deadline_ms < step_ms
							      ? deadline_ms
							      : step_ms))
			return ERR_OK;
		if (clock_ms() >= deadline_ms)
			return ERR_TIMEOUT;
	}
	return ERR_STOPPED;
}

/* --- publishing --- */

/* Asks now and then also below the limit, because a stop leaves no time to ask
 * about hours. */
enum err endpoint_keep_pace(struct endpoint *e, const struct line *v, size_t n)
{
	if (publisher_is_ahead(e->member->config, e->ahead_messages,
			       e->ahead_bytes)) {
		enum err err = endpoint_flush(e, INT64_MAX);

		if (err != ERR_OK)
			return err;
		e->ahead_messages = e->ahead_bytes = 0;
	} else if (e->ahead_messages > 0 && clock_ms() >= e->ask_ms) {
		(void)hub_ask_taken(e->member->hub);
		e->ask_ms = clock_ms() + ASK_MS;
	}
	e->ahead_messages += n;
	e->ahead_bytes += publisher_weight(v, n);
	return ERR_OK;
}

static enum err send_as_client(struct endpoint *e, const struct line *v,
			       size_t n, size_t *sent)
{
	struct client_state s;
	enum err err = ERR_OK;

	while (err == ERR_OK && (s = client_state(e->client)).full)
		err = wait_confirmed(e, s.confirmed + 1, INT64_MAX);
	return err == ERR_OK ? client_send(e->client, v, n, sent) : err;
}

enum err endpoint_send(struct endpoint *e, const struct line *v, size_t n,
		       size_t *sent)
{
	struct range said = { .first = 1 };
	enum err err;

	*sent = 0;
	if (e->stopped)
		return ERR_STOPPED;
	if (e->attached)
		return send_as_client(e, v, n, sent);
	err = endpoint_keep_pace(e, v, n);
	if (err == ERR_OK)
		err = publisher_send_lines(e->member, v, n, true, &said);
	*sent = (size_t)(said.last + 1 - said.first);
	return err;
}

/* --- life --- */

static bool lacks_key(const struct options *o)
{
	const char *key_file = o->config.security.key_file;

	return *key_file != '\0' && access(key_file, R_OK) != 0;
}

/* A long --wait must not stall a program that could go on without the daemon.
 */
static int64_t patience_ms(const struct options *o)
{
	bool depends = lacks_key(o) || (o->send && o->config.security.sign);

	return depends || o->wait_ms < OPTIONS_WAIT_MS ? o->wait_ms
						       : OPTIONS_WAIT_MS;
}

struct endpoint *endpoint_new(const struct endpoint_options *o)
{
	struct endpoint *e = calloc(1, sizeof *e);

	if (e == NULL)
		return NULL;
	e->o = *o;
	e->client = client_new(&(struct client_options){
		o->options, &e->o.observer, o->sub, patience_ms(o->options),
		connect_own_member, e });
	if (e->client != NULL)
		return e;
	free(e);
	return NULL;
}

/* Readers may know a publisher by the key in its own state_dir, which no daemon
 * has locked. */
static bool signs_itself(const struct options *o)
{
	const struct config *c = &o->config;
	struct state *state = NULL;
	struct buf why = { 0 };
	bool signs = o->send && c->security.sign &&
		     *c->peer.state_dir != '\0' &&
		     state_open(&state, c->peer.state_dir, &why) == ERR_OK;

	state_close(state);
	buf_free(&why);
	return signs;
}

enum err endpoint_attach(struct endpoint *e, struct buf *why)
{
	const struct options *o = e->o.options;

	e->attached = options_may_attach(o) && !signs_itself(o) &&
		      client_attach(e->client, why) == ERR_OK;
	if (e->attached)
		return ERR_OK;
	client_free(e->client);
	e->client = NULL;
	if (why->len > 0 && lacks_key(o))
		return ERR_REFUSED;
	buf_reset(why);
	return ERR_NOT_FOUND;
}

enum err endpoint_start(struct endpoint *e, struct member *own)
{
	e->member = own;
	return e->client != NULL ? client_start(e->client) : ERR_OK;
}

void endpoint_stop(struct endpoint *e)
{
	e->stopped = true;
}

void endpoint_join(struct endpoint *e)
{
	if (e->client != NULL)
		client_join(e->client);
	local_end(e->local, clock_ms());
	local_free(e->local);
	e->local = NULL;
}

void endpoint_free(struct endpoint *e)
{
	if (e == NULL)
		return;
	endpoint_join(e);
	embedded_end(e->stand_in);
	client_free(e->client);
	free(e);
}
