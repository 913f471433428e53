/* Two ends of a connection, with keys: greeting, talk, inbox and link. */
#include "io/transport/greeting.h"

#include "frames.h"
#include "sockets.h"

#include "io/transport/link.h"
#include "io/transport/talk.h"

#include <fcntl.h>

#define KEY_1 "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=\n"
#define KEY_2 "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=\n"

struct fixture {
	char room[ROOM_MAX];
	struct keys *keys, *others;
	struct greeting dialer, answerer;
	int fd[2];
	struct talk near, far; /* of who dials and who answers */
	struct greeted greeted;
	pthread_t thread;
	pid_t reader;
	enum err e; /* what came of dialing */
};

/* The path is the room's, valid until the next call. */
static const char *write_keys(struct fixture *f, const char *text)
{
	static char path[ROOM_MAX + 8];
	int fd;

	snprintf(path, sizeof path, "%s/key", f->room);
	unlink(path);
	fd = open(path, O_CREAT | O_WRONLY, 0600);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	close(fd);
	return path;
}

static void open_both(struct fixture *f)
{
	struct buf why = { 0 };

	room_make(f->room);
	assert_ok(keys_open(&f->keys, write_keys(f, KEY_1), &why));
	assert_ok(keys_open(&f->others, write_keys(f, KEY_2), &why));
	f->dialer = f->answerer =
		(struct greeting){ f->keys, .role = CHANNEL_TO_PEER };
	tcp_pair(ADDR_V4, f->fd);
	talk_accept(&f->near, NULL, f->fd[0], NULL, FRAME_BODY_MAX);
	f->near.dialed = true;
	talk_accept(&f->far, &f->answerer, f->fd[1], NULL, FRAME_BODY_MAX);
}

static void close_both(struct fixture *f)
{
	talk_close(&f->near);
	talk_close(&f->far);
	keys_close(f->keys);
	keys_close(f->others);
	sock_close(f->fd[0]);
	sock_close(f->fd[1]);
	room_remove(f->room);
}

FIXTURE(open_both, close_both);

static void *dial(void *arg)
{
	struct fixture *f = arg;

	f->e = greeting_dial(&f->dialer, 0, f->fd[0], &(struct addr){},
			     &f->near.channel, &f->greeted, SOON);
	return NULL;
}

/* Both greet; what came of it is the same for both. */
static void assert_greets(struct fixture *f, enum err expected)
{
	enum err e;

	assert_ok(thread_start(&f->thread, dial, f, "dial"));
	e = talk_greet(&f->far, SOON);
	if (e == ERR_KEY) /* as whoever accepted does */
		sock_shutdown(f->fd[1]);
	thread_join(f->thread);
	assert_int_equal(e, expected);
	assert_int_equal(f->e, expected);
	assert_int_equal(channel_is_keyed(&f->near.channel), e == ERR_OK);
	assert_int_equal(channel_is_keyed(&f->far.channel), e == ERR_OK);
}

static void assert_refused(struct fixture *f, const char *why)
{
	struct message m;

	assert_int_equal(talk_recv(&f->far, &m, SOON), ERR_KEY);
	assert_string_equal(f->far.why, why);
}

FIXTURE_TEST(members_greet_and_are_told_the_end)
{
	size_t got;

	assert_greets(f, ERR_OK);
	assert_true(key_id_equal(&f->near.channel.key, &f->far.channel.key));
	talk_close(&f->far);
	sock_shutdown(f->fd[1]);
	assert_ok(inbox_fill(&f->near.inbox, f->fd[0], SOON, &got));
	assert_int_equal(inbox_fill(&f->near.inbox, f->fd[0], SOON, &got),
			 ERR_CLOSED);
}

FIXTURE_TEST(an_edge_that_is_called_answers_only_as_itself)
{
	struct edge_id own = edge_id_of("shop1", 5);
	struct edge_id other = edge_id_of("shop2", 5);
	struct message got, reply = { .type = MSG_LIVELINESS_REPLY };

	assert_greets(f, ERR_OK);
	f->near.channel.bond = (struct edge_bond){ EDGE_OTHER, own };
	reply.liveliness_reply.id = (struct identity){ 5, edge_address(&own) };
	assert_ok(talk_send(&f->far, &reply, SOON));
	assert_ok(talk_recv(&f->near, &got, SOON));
	message_clear(&got);
	reply.liveliness_reply.id.addr = edge_address(&other);
	assert_ok(talk_send(&f->far, &reply, SOON));
	assert_int_equal(talk_recv(&f->near, &got, SOON), ERR_FORBIDDEN);
}

FIXTURE_TEST(who_is_cut_off_is_told)
{
	size_t got;

	assert_greets(f, ERR_OK);
	sock_shutdown(f->fd[1]);
	assert_int_equal(inbox_fill(&f->near.inbox, f->fd[0], SOON, &got),
			 ERR_RESET);
}

FIXTURE_TEST(strangers_do_not_greet)
{
	f->dialer.keys = f->others;
	assert_greets(f, ERR_KEY);
	assert_non_null(strstr(f->greeted.why, "no answer to key "));
	assert_non_null(strstr(f->far.why, " is not in the key file"));
}

FIXTURE_TEST(nor_does_who_means_another_kind)
{
	f->dialer.role = CHANNEL_TO_SEED;
	assert_greets(f, ERR_KEY);
	assert_non_null(strstr(f->far.why, "wrong role (seed or peer)"));
}

/* Returns how a greeting ends that gets so many bytes of a page. */
static enum err dial_page(const struct greeting *g, size_t bytes)
{
	static const char page[2 * CHANNEL_SECOND_BYTES] = "HTTP/1.1 302 Found";
	struct greeted greeted;
	struct channel channel;
	enum err e;
	int fd[2];

	tcp_pair(ADDR_V4, fd);
	assert_ok(sock_send(fd[1], page, bytes, SOON));
	assert_int_equal(shutdown(fd[1], SHUT_WR), 0);
	e = greeting_dial(g, 0, fd[0], &(struct addr){}, &channel, &greeted,
			  SOON);
	close_pair(fd);
	return e;
}

FIXTURE_TEST(a_page_is_neither_a_seed_nor_its_refusal)
{
	static const uint8_t first[CHANNEL_FIRST_BYTES];
	const struct greeting prepared = { .prepared = first };
	const struct greeting to_seed = { f->keys, .role = CHANNEL_TO_SEED };
	const size_t whole = CHANNEL_SECOND_BYTES;

	assert_int_equal(dial_page(&to_seed, 0), ERR_KEY);
	assert_int_equal(dial_page(&to_seed, 1), ERR_NO_SEED);
	assert_int_equal(dial_page(&to_seed, whole + 1), ERR_NO_SEED);
	assert_int_equal(dial_page(&f->dialer, whole + 1), ERR_KEY);
	assert_int_equal(dial_page(&prepared, 0), ERR_KEY);
	assert_int_equal(dial_page(&prepared, 1), ERR_SYNTAX);
	assert_ok(dial_page(&prepared, whole));
	assert_int_equal(dial_page(&prepared, whole + 1), ERR_NO_SEED);
}

FIXTURE_TEST(who_says_less_than_a_hello_is_waited_for_and_let_go)
{
	struct message m;

	assert_ok(sock_send(f->fd[0], "\xd5SnP", 4, SOON));
	assert_int_equal(talk_recv(&f->far, &m, clock_ms() + 100), ERR_TIMEOUT);
}

/* --- keys that go ----------------------------------------------------- */

static void revoke_key(struct fixture *f)
{
	struct buf why = { 0 };
	bool changed;

	assert_ok(keys_move(f->keys, write_keys(f, KEY_2)));
	assert_ok(keys_reload(f->keys, &changed, &why));
}

FIXTURE_TEST(data_that_waits_when_the_key_is_removed_is_refused)
{
	struct message m = { .type = MSG_LIVELINESS };
	uint8_t byte = 0;
	size_t got;

	assert_greets(f, ERR_OK);
	assert_ok(
		talk_send_with(&f->near, &m, (struct bytes){ &byte, 1 }, SOON));
	assert_ok(talk_recv(&f->far, &m, SOON));
	revoke_key(f);
	assert_int_equal(talk_recv_raw(&f->far, &byte, 1, &got, 0), ERR_KEY);
	assert_int_equal(talk_send(&f->far, &m, SOON), ERR_KEY);
}

FIXTURE_TEST(a_member_whose_key_was_removed_is_none)
{
	assert_greets(f, ERR_OK);
	revoke_key(f);
	assert_refused(f, "its key was removed");
}

/* Removes the key the dialer greeted with while he is waited for, who speaks
 * then. */
static void *speak_late(void *arg)
{
	struct fixture *f = arg;
	struct message ping = { .type = MSG_LIVELINESS };

	EVENTUALLY(asleep(f->reader));
	revoke_key(f);
	assert_ok(talk_send(&f->near, &ping, SOON));
	return NULL;
}

FIXTURE_TEST(nor_is_one_whose_key_goes_before_he_speaks)
{
	assert_greets(f, ERR_OK);
	f->reader = gettid();
	assert_ok(thread_start(&f->thread, speak_late, f, "late"));
	assert_refused(f, "its key was removed");
	thread_join(f->thread);
}

/* --- links ------------------------------------------------------------ */

#define FRAMES 1000

/* Queues them all, says the end, and reads that of the other side. */
static void *run_link(void *arg)
{
	struct fixture *f = arg;
	static struct link_limits limits = { .outbox_max = 8 << 20,
					     .slow_ms = PATIENCE_MS,
					     .slow_bytes = 1 };
	struct link *l = link_new(&f->near, &limits, NULL, NULL);
	size_t got;
	struct writer *writer;

	assert_non_null(l);
	assert_ok(writer_start(&writer));
	link_use_writer(l, writer);
	for (unsigned i = 0; i < FRAMES; i++) {
		struct batch *b = batch_of_frame(0, (char)i, 2 + i * 3);
		struct slice v = batch_all(b);

		assert_ok(link_queue(l, &v));
		batch_release(b);
		if (i % 7 == 0)
			link_flush(l);
	}
	link_flush(l);
	link_finish(l);
	assert_true(link_wait_room(l, 0, clock_ms(), PATIENCE_MS, SOON));
	assert_ok(inbox_fill(&l->inbox, l->fd, SOON, &got));
	assert_int_equal(inbox_fill(&l->inbox, l->fd, SOON, &got), ERR_CLOSED);
	link_close(l);
	writer_end(writer);
	link_release(l);
	return NULL;
}

FIXTURE_TEST(a_link_says_all_and_its_end)
{
	struct frame_head head;
	const uint8_t *x;
	enum err e = ERR_OK;
	unsigned seen = 0;
	size_t got;

	assert_greets(f, ERR_OK);
	assert_ok(thread_start(&f->thread, run_link, f, "near"));
	for (; e == ERR_OK; e = inbox_fill(&f->far.inbox, f->fd[1], SOON, &got))
		while (inbox_next(&f->far.inbox, &head, &x) == ERR_OK) {
			assert_int_equal(head.body_bytes, 2 + seen * 3);
			assert_int_equal(x[FRAME_HEAD_BYTES], (uint8_t)seen);
			assert_int_equal(
				x[FRAME_HEAD_BYTES + head.body_bytes - 1],
				(uint8_t)seen);
			seen++;
		}
	assert_int_equal(e, ERR_CLOSED); /* not a cut */
	assert_int_equal(seen, FRAMES);
	talk_close(&f->far);
	sock_shutdown(f->fd[1]);
	thread_join(f->thread);
}

/* --- who is who ------------------------------------------------------- */

static const struct identity somebody = {
	.incarnation = 5,
	.addr = { .family = ADDR_V4, .port = 7001, .ip = { 127, 0, 0, 1 } }
};

FIXTURE_TEST(members_prove_who_they_are)
{
	static const uint8_t seed[KEY_BYTES] = { 1 };
	struct identity other = somebody;
	struct message m, ping = { .type = MSG_LIVELINESS };
	struct signer s;

	signer_init(&s, seed);
	assert_greets(f, ERR_OK);
	assert_null(talk_key_of(&f->far, &somebody));
	assert_ok(talk_introduce(&f->near, &s, &somebody, SOON));
	assert_ok(talk_send(&f->near, &ping, SOON));
	assert_ok(talk_recv(&f->far, &m, SOON));
	assert_int_equal(m.type, MSG_LIVELINESS);
	assert_string_equal(talk_key_of(&f->far, &somebody), s.key);
	other.incarnation++;
	assert_null(talk_key_of(&f->far, &other));
	/* Once is enough. */
	assert_ok(talk_introduce(&f->near, &s, &somebody, SOON));
	assert_int_equal(talk_recv(&f->far, &m, SOON), ERR_SYNTAX);
}

FIXTURE_TEST(a_proof_of_another_connection_is_none)
{
	static const uint8_t seed[KEY_BYTES] = { 1 };
	struct message m;
	struct signer s;

	signer_init(&s, seed);
	assert_greets(f, ERR_OK);
	f->near.channel.hash[0] ^= 1;
	assert_ok(talk_introduce(&f->near, &s, &somebody, SOON));
	assert_int_equal(talk_recv(&f->far, &m, SOON), ERR_SYNTAX);
	assert_string_equal(f->far.why, "an identity that is not proven");
	assert_null(talk_key_of(&f->far, &somebody));
}

/* --- deadlines count time without progress ----------------------------- */

#define SPAN_MS 700
#define STEPS 30 /* of 50 ms: twice the span */

static const struct message probe = { .type = MSG_LIVELINESS };

static void *send_slowly(void *arg)
{
	static char frame[] = "\1\0\0\0\0\0\0\x1f"
			      "{\"type\":\"Liveliness\",\"nonce\":7}";
	struct iovec in = { frame, sizeof frame - 1 };
	const struct iovec *out;
	struct fixture *f = arg;
	int n;

	f->e = channel_seal(&f->near.channel, &in, 1, &out, &n);
	for (size_t i = 0; f->e == ERR_OK && i < out->iov_len; i++) {
		f->e = sock_send(f->fd[0], (char *)out->iov_base + i, 1, SOON);
		usleep(i < STEPS ? 50000 : 0);
	}
	return NULL;
}

static enum err receive_slow_frame(struct fixture *f)
{
	struct message m;
	enum err e;

	assert_ok(thread_start(&f->thread, send_slowly, f, "slow"));
	e = talk_recv(&f->far, &m, clock_ms() + SPAN_MS);
	thread_join(f->thread);
	return e;
}

FIXTURE_TEST(a_slow_frame_is_awaited_once_a_record_has_proved_the_key)
{
	struct message m;

	assert_greets(f, ERR_OK);
	assert_int_equal(receive_slow_frame(f), ERR_TIMEOUT);
	assert_ok(talk_recv(&f->far, &m, SOON));
	assert_ok(receive_slow_frame(f));
}

static void *read_slowly_and_answer(void *arg)
{
	static char bytes[16384];
	struct fixture *f = arg;

	for (int i = 0; i < STEPS; i++) {
		(void)!recv(f->fd[1], bytes, sizeof bytes, MSG_DONTWAIT);
		usleep(50000);
	}
	f->e = talk_send(&f->far, &probe, SOON);
	while (recv(f->fd[1], bytes, sizeof bytes, 0) > 0)
		;
	return NULL;
}

static bool never(void *ctx)
{
	(void)ctx;
	return false;
}

static void ask_slowly(struct fixture *f, bool (*gives_up)(void *ctx))
{
	int64_t begun_ms = clock_ms();
	struct message m;
	enum err e;

	assert_greets(f, ERR_OK);
	f->near.gives_up = gives_up;
	e = talk_ask(&f->near, &probe, probe.type, &m, begun_ms + SPAN_MS);
	assert_int_equal(e, ERR_TIMEOUT);
	assert_true(clock_ms() < begun_ms + TALK_GAP_MS);
	stuff(f->fd[0]);
	assert_ok(thread_start(&f->thread, read_slowly_and_answer, f, "slow"));
	e = talk_ask(&f->near, &probe, probe.type, &m, clock_ms() + SPAN_MS);
	sock_shutdown(f->fd[0]);
	thread_join(f->thread);
	assert_ok(e);
}

FIXTURE_TEST(a_question_may_leave_slowly_but_silence_times_out)
{
	ask_slowly(f, NULL);
}

FIXTURE_TEST(progress_also_counts_for_an_asker_that_can_give_up)
{
	ask_slowly(f, never);
}

FIXTURE_TEST(with_a_key_only_the_default_of_slow_bytes_sets_no_minimum_rate)
{
	static struct link l;

	assert_greets(f, ERR_OK);
	l.channel = f->near.channel;
	assert_false(link_has_minimum_rate(&l, 64 << 10));
	assert_true(link_has_minimum_rate(&l, 16 << 10));
	assert_true(link_has_minimum_rate(&l, 128 << 10));
}
