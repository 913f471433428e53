/* A slow dial takes no time from the request that follows it. */
#include "engine/member/dialer.h"
#include "io/os/pool.h"
#include "io/transport/dial.h"
#include "io/transport/distance.h"
#include "map/ask.h"

#include "sockets.h"

static int64_t timeout_ms, dialed_ms, request_end_ms;

/* Connects without a handshake, and takes a moment. */
enum err __wrap_dial_open(struct talk *t, struct dialing *d);
enum err __wrap_dial_open(struct talk *t, struct dialing *d)
{
	enum err e = talk_open(t, NULL, d->to, NULL, SOON);

	(void)poll(NULL, 0, 20);
	t->far_ms = TALK_FAR_MS; /* the talk adds this, not its caller */
	timeout_ms = d->within_ms;
	dialed_ms = clock_ms();
	return e;
}

enum err __wrap_talk_send(struct talk *, const struct message *, int64_t);
enum err __wrap_talk_send(struct talk *, const struct message *, int64_t end_ms)
{
	request_end_ms = end_ms;
	return ERR_STOPPED;
}

enum err __wrap_talk_ask(struct talk *, const struct message *,
			 enum message_type, struct message *, int64_t);
enum err __wrap_talk_ask(struct talk *t, const struct message *m,
			 enum message_type, struct message *, int64_t end_ms)
{
	return __wrap_talk_send(t, m, end_ms);
}

enum err __wrap_pool_submit(struct pool *, struct job *);
enum err __wrap_pool_submit(struct pool *, struct job *job)
{
	job->run(job, NULL, false);
	return ERR_OK;
}

struct fixture {
	struct addr to;
	int listener;
};

static void open_member(struct fixture *f)
{
	f->listener = listen_local(ADDR_V4, &f->to);
	request_end_ms = 0;
}

static void close_member(struct fixture *f)
{
	sock_close(f->listener);
}

FIXTURE(open_member, close_member);

static void expect_whole_timeout(void)
{
	assert_compare(request_end_ms, >=, dialed_ms + timeout_ms);
	assert_compare(request_end_ms, <=, clock_ms() + timeout_ms);
}

static void ignore_result(struct member *, const struct ev_dialed *,
			  struct talk *)
{
}

FIXTURE_TEST(a_peer_request_has_its_whole_timeout)
{
	static struct config config = { .overlay.dial_timeout_ms = 3000 };
	static struct member me = { .config = &config,
				    .dialed = ignore_result };

	dialer_dial(&me, &(struct effect){ .dial.to = f->to });
	expect_whole_timeout();
}

FIXTURE_TEST(the_maps_request_has_its_whole_timeout)
{
	struct question q = { .from = &(struct addr){ 0 },
			      .what = &(struct msg_look){ 0 } };

	distance_note(300);
	answer_release(ask_peer(&q, &f->to));
	expect_whole_timeout();
}
