#include "engine/posts/sender/deliver.h"

#include "engine/member/report.h"
#include "engine/query/direct.h"
#include "engine/roster/name_check.h"
#include "engine/values/machines.h"
#include "io/net/sock.h"
#include "io/os/clock.h"
#include "wire/machine.h"

#include <sys/param.h>

#define EXCERPT_MAX 200
/* A lost connection is not blamed on the size of a batch up to this large. */
#define SMALL_BYTES 4096

/* The answers of the members that have the collector's name. */
struct collector_replies {
	struct post_delivery *delivery;
	struct bytes batch;
	enum post_outcome outcome;
	/* How many of the members may be daemons: they are neither absent nor
	 * known to be other programs. */
	size_t daemons;
	/* The possible daemons, encoded as the recipients of a request. */
	struct buf group;
};

static enum post_outcome to_post_outcome(enum outcome o, size_t bytes)
{
	switch (o) {
	case OUTCOME_BUSY:
		return POST_BUSY;
	case OUTCOME_DISCONNECTED:
		return bytes > SMALL_BYTES ? POST_CUT_OFF : POST_ABSENT;
	case OUTCOME_FAILED:
		return POST_FAULT;
	case OUTCOME_TIMEOUT:
		return POST_TIMEOUT;
	case OUTCOME_OK: /* but without a valid mark */
	case OUTCOME_UNSUPPORTED:
	case OUTCOME_NO_HANDLER:
	case OUTCOME_REFUSED:
		return POST_REFUSED;
	default:
		return POST_ABSENT;
	}
}

/* Describes a failed delivery. Quotes the end of the handler's error output,
 * where programs usually state the cause. */
static void describe_failure(const struct member_result *r, bool has_files,
			     struct buf *out)
{
	const struct buf *said = &r->errors;
	size_t end = said->len, n;

	if (r->outcome == OUTCOME_OK || r->outcome == OUTCOME_UNSUPPORTED) {
		buf_str(out,
			r->outcome == OUTCOME_OK
				? "its answer is malformed"
				: "its release is too old to collect posts");
		return;
	}
	/* The refusal of a batch has the latest format that is understood. */
	if (r->outcome == OUTCOME_REFUSED && r->output.len == 1 &&
	    *r->output.data <
		    (has_files ? POST_PIECE_FORMAT : POST_LARGE_FORMAT)) {
		buf_fmt(out, "its release is too old to collect %s",
			has_files ? "files" : "a post over 32 KiB");
		return;
	}
	buf_str(out, outcome_to_word(r->outcome));
	if (r->status != 0)
		buf_fmt(out, " (status %u)", (unsigned)r->status);
	while (end > 0 && said->data[end - 1] == '\n')
		end--;
	n = MIN(end, EXCERPT_MAX);
	if (n > 0) {
		buf_str(out, n < end ? ": ..." : ": ");
		buf_visible(out, said->data + end - n, n);
	}
}

static void record_member_result(void *collector_replies,
				 const struct member_result *r)
{
	struct collector_replies *h = collector_replies;
	struct post_delivery *d = h->delivery;

	if (r->no_daemon || r->member.state == MEMBER_ABSENT)
		return;
	/* OUTCOME_EXPIRED is no answer: the reused connection has ended. */
	if (r->outcome == OUTCOME_EXPIRED)
		return;
	h->daemons++;
	d->collector_run = r->member.id.incarnation;
	request_add_member(&h->group, &r->member, false);
	buf_reset(&d->reason);
	h->outcome = to_post_outcome(r->outcome, h->batch.n);
	if (r->outcome == OUTCOME_OK &&
	    post_answer_decode(bytes_of(&r->output), &d->mark, &d->lacking))
		h->outcome = POST_ANSWERED;
	else
		describe_failure(r, d->has_files, &d->reason);
}

/* Sends the batch for REQUEST_POSTS, and a plain ping for REQUEST_QUERY. */
static enum err send_batch_or_ping(struct collector_replies *h,
				   enum request_kind kind, const char *group)
{
	struct post_delivery *d = h->delivery;
	SCOPED_BUF machines = {}, lines = {}, why = {};
	struct round_options how = { report_snapshot_options(d->me),
				     .signer = d->me->signer,
				     .hear = record_member_result, .ctx = h };
	struct request q = { kind,
			     CONFIG_QUERY_PING,
			     .selection = { "", d->machine },
			     .group = group,
			     .deadline_ms = clock_ms() + POST_DELIVER_MS,
			     .for_program = true,
			     .batch = h->batch };
	enum err e;

	post_disconnect(d);
	how.keep_in = kind == REQUEST_POSTS ? &d->call : nullptr;
	(void)machines_read(d->me, clock_ms(), &machines);
	how.machines = bytes_of(&machines);
	how.snapshot.cancelled = d->cancelled;
	how.snapshot.ctx = d->ctx;
	how.snapshot.quiet = true;
	e = direct_serve_request(&q, &how, &lines, &why);
	if (h->daemons == 0) {
		h->outcome = POST_ABSENT;
		buf_reset(&d->reason);
		buf_str(&d->reason, e == ERR_REFUSED || why.len == 0
					    ? "absent"
					    : buf_said(&why));
	}
	return e;
}

/* A list with only this machine proves nothing, because the machine may not
 * have met the others yet. */
bool post_is_misaddressed(const struct member *me, const char *machine,
			  int64_t deadline_ms)
{
	SCOPED_BUF known = {};
	bool lacks =
		machines_read(me, deadline_ms, &known).status == VALUE_OK &&
		machines_count(me) > 1 &&
		!machine_is_known(bytes_of(&known), machine);

	return lacks;
}

static void prepare_connection_reuse(struct post_delivery *d)
{
	d->call->talk.gives_up = d->cancelled;
	d->call->talk.ctx = d->ctx;
	call_rest(d->call, d->me->config);
}

/* Short-lived peers and earlier runs can share the collector's name. If several
 * members have it, a ping first checks that only one of them is a daemon. */
enum post_outcome post_deliver(struct post_delivery *d, struct bytes posts)
{
	struct collector_replies batch = { d, .batch = posts }, ping = batch;

	if (send_batch_or_ping(&batch, REQUEST_POSTS, nullptr) ==
	    ERR_OTHER_MEMBER)
		(void)send_batch_or_ping(&ping, REQUEST_QUERY, nullptr);
	if (ping.daemons == 1)
		(void)send_batch_or_ping(&batch, REQUEST_POSTS,
					 buf_said(&ping.group));
	if (ping.daemons > 1) {
		batch.outcome = POST_NAMESAKES;
		buf_reset(&d->reason);
		buf_fmt(&d->reason, "%zu members have that name", ping.daemons);
	}
	d->is_misaddressed =
		batch.daemons + ping.daemons == 0 &&
		post_is_misaddressed(d->me, d->machine, clock_ms());
	buf_free(&batch.group);
	buf_free(&ping.group);
	if (d->call != nullptr)
		prepare_connection_reuse(d);
	return batch.outcome;
}

/* --- reusing the connection for further batches --- */

struct post_trip post_measure_round_trip(struct post_delivery *d,
					 int64_t began_ms)
{
	struct query_connection *k = d->call;
	int64_t took_ms;

	if (k == nullptr)
		return (struct post_trip){ .took_ms = clock_ms() - began_ms };
	took_ms = k->heard_ms - MAX(began_ms, k->opened_ms);
	k->rtt_ms = MIN(k->rtt_ms, took_ms);
	return (struct post_trip){ took_ms, MAX(k->rtt_ms, 1),
				   sock_queued_ms(k->talk.fd) };
}

/* Checks the collector's key again, because the list of reserved names may have
 * changed since the last batch. */
bool post_may_send_ahead(const struct post_delivery *d)
{
	const char *key = d->call->talk.proven.key;

	return call_is_reusable(d->call, d->me->to_peers.keys) &&
	       name_check(member_holders(d->me), d->machine, key, nullptr) !=
		       NAME_UNPROVEN;
}

bool post_may_reuse_connection(const struct post_delivery *d)
{
	return d->call != nullptr && !call_is_idle_too_long(d->call) &&
	       post_may_send_ahead(d);
}

void post_disconnect(struct post_delivery *d)
{
	call_close(d->call);
	d->call = nullptr;
}

/* Returns the deadline for a send or an answer. */
static int64_t answer_deadline_ms(int64_t patience_ms)
{
	return clock_ms() + MIN(patience_ms, POST_DELIVER_MS);
}

void post_send(struct post_delivery *d, struct bytes batch, int64_t patience_ms)
{
	struct query_connection *k = d->call;

	if (talk_send_bare(&k->talk, batch, answer_deadline_ms(patience_ms)) !=
	    ERR_OK)
		sock_shutdown(k->talk.fd);
}

/* Waits for the answer to a batch. Returns OUTCOME_EXPIRED if the connection
 * may be lost. A Ping says that the batch has arrived, and extends the wait by
 * POST_DELIVER_MS. */
static enum outcome await_outcome(struct query_connection *k,
				  int64_t patience_ms, struct member_result *r)
{
	struct message m = { 0 };
	enum err e = talk_recv(&k->talk, &m, answer_deadline_ms(patience_ms));

	if (e == ERR_UNKNOWN || (e == ERR_OK && m.type != MSG_ANSWER)) {
		if (e == ERR_OK)
			message_clear(&m);
		e = talk_await(&k->talk, MSG_ANSWER, &m,
			       clock_ms() + POST_DELIVER_MS);
		if (e == ERR_TIMEOUT && !sock_flow(k->talk.fd).in_flight)
			return OUTCOME_TIMEOUT;
	}
	if (e != ERR_OK)
		return OUTCOME_EXPIRED;
	k->heard_ms = clock_ms();
	return call_read_answer(&m.answer, r);
}

bool post_receive_answer(struct post_delivery *d, int64_t patience_ms,
			 enum post_outcome *outcome)
{
	struct query_connection *k = d->call;
	struct collector_replies h = { .delivery = d };
	struct member_result r = { .member = k->member };

	r.outcome = await_outcome(k, patience_ms, &r);
	record_member_result(&h, &r);
	*outcome = h.outcome;
	result_free(&r);
	buf_free(&h.group);
	return h.daemons > 0;
}
