#include "engine/gateway/rpc_publish.h"

#include "engine/gateway/acks.h"
#include "engine/member/hub/hub.h"
#include "io/os/clock.h"
#include "wire/record.h"

#include <inttypes.h>
#include <sys/param.h>

enum rpc_status rpc_await_room(struct rpc_call *c)
{
	struct member *me = c->client.me;
	const char *obstacle;

	if (publisher_check(me) != ERR_OK)
		return rpc_fail(c, RPC_REFUSED, "%s", err_text(ERR_READ_ONLY));
	do {
		struct outlook node = hub_outlook(me->hub);

		obstacle = acks_blocked_reason(&(struct acks){ 0 }, me, &node,
					       me->started_ms);
	} while (obstacle != nullptr && rpc_pause(c));
	return obstacle == nullptr ? RPC_OK
				   : rpc_fail(c, RPC_UNAVAILABLE,
					      "not published: %s", obstacle);
}

enum err rpc_send(const struct rpc_call *c, struct proxy proxy,
		  struct range *sent, struct hash *id)
{
	const struct rpc_request *q = c->request;
	const struct config_security *s = &c->client.me->config->security;
	struct line line = { .text = q->data.n > 0 ? (const void *)q->data.at
						   : "",
			     .bytes = q->data.n,
			     .topic = text_of(q->topic),
			     .ttl_ms = q->ttl_ms };

	proxy.is_news = s->sign || !s->require_signed;
	proxy.ids = id;
	return publisher_send_for(c->client.me, &proxy, &line, 1, sent);
}

/* A pending acknowledgement request is awaited before a new one is sent. Each
 * request replaces the last, so busy publishers could otherwise starve each
 * other. Half of the call's time is left for syncing the message to disk. */
void rpc_await_neighbor(const struct rpc_call *c, const struct range *sent)
{
	struct hub *hub = c->client.me->hub;
	int left_ms = clock_left(c->request->deadline_ms);
	int64_t until_ms = clock_ms() + acks_neighbor_timeout_ms(left_ms);

	for (;;) {
		struct outlook node = hub_outlook(hub);

		if (!node.kept || node.taken >= sent->last ||
		    !identity_equal(&sent->run, &node.self) ||
		    !hub_wait_taken(hub,
				    node.asked > node.taken
					    ? node.asked
					    : hub_ask_taken(hub),
				    until_ms))
			return;
	}
}

enum rpc_status rpc_write_publish_result(struct rpc_call *c,
					 const struct range *sent,
					 const struct hash *id)
{
	struct member *me = c->client.me;
	struct outlook node = hub_outlook(me->hub);
	bool unsaved = journal_state(me->journal).failing;
	bool clock_off = c->request->ttl_ms != 0 && hub_clock_is_off(me->hub);
	bool queued = acks_is_queued(me, &node, sent, unsaved);

	if (id != nullptr)
		buf_fmt(&c->lines, "{\"id\":\"%s\",", hash_text(*id).s);
	else
		buf_str(&c->lines, "{\"repeated\":true,");
	buf_fmt(&c->lines,
		"\"origin\":\"%s\",\"incarnation\":%" PRIu64 ",\"seq\":%" PRIu64
		",\"queued\":%s%s%s}\n",
		addr_text(&sent->run.addr).s, sent->run.incarnation, sent->last,
		queued ? "true" : "false", unsaved ? ",\"unsaved\":true" : "",
		clock_off ? ",\"clock_off\":true" : "");
	return RPC_OK;
}

enum rpc_status rpc_fail_unconfirmed(struct rpc_call *c)
{
	return rpc_fail(c, RPC_UNCONFIRMED, ACKS_UNCONFIRMED);
}

/* Waits until the message is safe. The neighbors have already had their time to
 * acknowledge it, so the fallback to an fsync starts at once. */
static bool await_acknowledgement(const struct rpc_call *c, uint64_t seq)
{
	struct member *me = c->client.me;
	struct acks a = { .given = seq, .awaited = seq, .syncs_alone = true };

	do {
		struct outlook node = hub_outlook(me->hub);

		(void)acks_step(&a, me, &node, 0);
	} while (a.safe < seq && rpc_pause(c));
	return a.safe >= seq;
}

enum rpc_status rpc_publish(struct rpc_call *c)
{
	/* ERR_REFUSED means that the daemon's address has changed: try
	 * again. */
	enum err e = ERR_REFUSED;
	struct range sent;
	struct hash id;

	while (e == ERR_REFUSED) {
		enum rpc_status status = rpc_await_room(c);

		if (status != RPC_OK)
			return status;
		e = rpc_send(c, (struct proxy){ 0 }, &sent, &id);
	}
	if (sent.last < sent.first)
		return rpc_fail(c, RPC_UNAVAILABLE, "not published: %s",
				err_text(e));
	rpc_await_neighbor(c, &sent);
	return await_acknowledgement(c, sent.last)
		       ? rpc_write_publish_result(c, &sent, &id)
		       : rpc_fail_unconfirmed(c);
}
