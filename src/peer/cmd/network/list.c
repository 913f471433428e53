#include "peer/cmd/network/list.h"

#include "io/os/complain.h"
#include "io/os/thread.h"
#include "io/transport/seed_talk.h"

#include <errno.h>
#include <string.h>

/* The request to one seed, and the thread that sends it. */
struct question {
	const struct config *config;
	const struct config_seed *seed;
	struct asker as;
	struct seed_answer *answer;
	bool counts_edges;
	pthread_t thread;
	bool started;
};

/* Returns how many edges the seed lists. Its Peer List omits them, and its View
 * has them. */
static uint64_t count_edges(const struct question *q)
{
	const struct message look = { .type = MSG_LOOK };
	uint64_t full = q->answer->reply.peer_list.count, edges = 0;
	struct message m;
	struct addr who;

	if (seed_talk(q->seed, &q->as, &look, MSG_VIEW, nullptr,
		      q->config->overlay.seed_timeout_ms, &m, &who) != ERR_OK)
		return 0;
	for (size_t i = 0; i < m.view.peers.n; i++)
		edges += addr_is_edge(&m.view.peers.v[i]);
	if (edges > 0 && m.view.count > full + edges) /* it is only a sample */
		edges = m.view.count - full;
	message_clear(&m);
	return edges;
}

static void *request_peer_list(void *arg)
{
	const struct question *q = arg;
	struct seed_answer *a = q->answer;
	struct message m = {
		.type = MSG_GET_PEER_LIST,
		.get_peer_list = { .want = WANT_LIST_MAX,
				   .relays = q->as.greeting->keys != nullptr }
	};

	a->e = seed_talk(q->seed, &q->as, &m, MSG_PEER_LIST, nullptr,
			 q->config->overlay.seed_timeout_ms, &a->reply,
			 &a->who);
	a->error = errno;
	if (a->e == ERR_OK && q->counts_edges)
		a->edges = count_edges(q);
	return nullptr;
}

void list_ask_seeds(const struct config *c, const struct greeting *g,
		    const struct addr *from, bool with_edges,
		    struct seed_answer *v)
{
	struct question q[CONFIG_SEEDS_MAX];

	for (size_t i = 0; i < c->seed_count; i++) {
		v[i] = (struct seed_answer){ 0 };
		q[i] = (struct question){ .config = c,
					  .seed = &c->seeds[i],
					  .as = { .greeting = g, .from = from },
					  .answer = &v[i],
					  .counts_edges = with_edges };
		q[i].started = thread_start(&q[i].thread, request_peer_list,
					    &q[i], "list") == ERR_OK;
	}
	for (size_t i = 0; i < c->seed_count; i++) {
		if (q[i].started)
			thread_join(q[i].thread);
		else
			request_peer_list(&q[i]);
	}
}

static void print_list_json(struct buf *b, const struct config_seed *seed,
			    const struct seed_answer *a,
			    const struct msg_peer_list *list)
{
	const struct addr *who = &a->who;

	buf_json_after(b, "{\"seed\":", seed->name);
	buf_str(b, ",\"address\":\"");
	if (addr_is_none(who))
		buf_str(b, hostport_text(seed->host, seed->port).s);
	else
		buf_str(b, addr_text(who).s);
	buf_fmt(b, "\",\"up\":%s,\"count\":%llu,\"peers\":[",
		list != nullptr ? "true" : "false",
		list != nullptr ? (unsigned long long)list->count : 0ULL);
	for (size_t i = 0; list != nullptr && i < list->peers.n; i++)
		buf_fmt(b, "%s\"%s\"", i > 0 ? "," : "",
			addr_text(&list->peers.v[i]).s);
	buf_char(b, ']');
	if (a->edges > 0)
		buf_fmt(b, ",\"edges\":%llu", (unsigned long long)a->edges);
	buf_str(b, "}\n");
}

static void print_list_text(struct buf *b, const struct config_seed *seed,
			    const struct seed_answer *a,
			    const struct msg_peer_list *list, const char *why)
{
	if (list == nullptr) {
		buf_fmt(b, "%s %s: down (%s)\n", seed->name,
			hostport_text(seed->host, seed->port).s, why);
		return;
	}
	buf_fmt(b, "%s %s: %llu peers", seed->name, addr_text(&a->who).s,
		(unsigned long long)list->count);
	if (a->edges > 0)
		buf_fmt(b, " (and %llu edges)", (unsigned long long)a->edges);
	if (list->peers.n < list->count)
		buf_fmt(b, ", %zu of them:", list->peers.n);
	buf_char(b, '\n');
	for (size_t i = 0; i < list->peers.n; i++)
		buf_fmt(b, "  %s\n", addr_text(&list->peers.v[i]).s);
}

int list_format(const struct config *c, struct keys *keys, bool json,
		struct buf *b, struct buf *notice)
{
	const struct greeting g = { keys, .role = CHANNEL_TO_SEED };
	struct seed_answer v[CONFIG_SEEDS_MAX];
	struct addr anywhere = { 0 };
	bool any = false;

	list_ask_seeds(c, &g, &anywhere, keys != nullptr, v);
	for (size_t i = 0; i < c->seed_count; i++) {
		const struct msg_peer_list *l =
			v[i].e == ERR_OK ? &v[i].reply.peer_list : nullptr;

		if (json)
			print_list_json(b, &c->seeds[i], &v[i], l);
		else
			print_list_text(b, &c->seeds[i], &v[i], l,
					v[i].e == ERR_SYSTEM
						? strerror(v[i].error)
						: err_text(v[i].e));
		if (l != nullptr && l->incomplete)
			buf_fmt(notice,
				"%sthe list of seed %s may be incomplete: "
				"it has just started",
				notice->len > 0 ? "; " : "", c->seeds[i].name);
		any |= l != nullptr;
		message_clear(&v[i].reply);
	}
	return any ? EXIT_DONE : EXIT_UNREACHABLE;
}

int list_command(const struct options *o, struct keys *keys, struct buf *b)
{
	struct buf notice = { 0 };
	int status = list_format(&o->config, keys, o->json, b, &notice);

	complain_lines("peer", &notice);
	return status;
}
