#include "engine/member/seeds.h"

#include "sockets.h"

#include "io/transport/seed_talk.h"
#include "io/transport/talk.h"

#include <netdb.h>

#define TIMEOUT_MS 3000

/* tests/rules.mk puts these in front of the real ones. */
int __wrap_getaddrinfo(const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **out);
void __wrap_freeaddrinfo(struct addrinfo *list);

/* Every name has the addresses 127.0.0.1 and 127.0.0.2; to look it up takes
 * this long. */
static _Atomic int64_t lookup_ms;

int __wrap_getaddrinfo(const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **out)
{
	static _Thread_local struct sockaddr_in names[2];
	static _Thread_local struct addrinfo answers[2];
	int64_t until_ms = clock_ms() + lookup_ms;

	(void)host;
	(void)hints;
	for (size_t i = 0; i < 2; i++) {
		names[i].sin_family = AF_INET;
		names[i].sin_port = htons((uint16_t)atoi(service));
		names[i].sin_addr.s_addr = htonl(INADDR_LOOPBACK + (uint32_t)i);
		answers[i] = (struct addrinfo){
			.ai_addr = (struct sockaddr *)&names[i],
			.ai_addrlen = sizeof names[i],
			.ai_next = i == 0 ? &answers[1] : NULL
		};
	}
	EVENTUALLY(clock_ms() >= until_ms);
	*out = answers;
	return 0;
}

void __wrap_freeaddrinfo(struct addrinfo *list)
{
	(void)list;
}

/* A seed at 127.0.0.2 that knows nobody and thinks about it for a moment. */
static void *answer_one(void *arg)
{
	struct message m = { 0 }, reply = { .type = MSG_PEER_LIST };
	struct addr remote;
	struct talk t;
	int fd = -1;

	assert_ok(sock_accept(*(int *)arg, &fd, &remote));
	talk_accept(&t, NULL, fd, NULL, FRAME_BODY_STRANGER_MAX);
	assert_ok(talk_recv(&t, &m, SOON));
	message_clear(&m);
	nanosleep(&(struct timespec){ 0, 20000000 }, NULL);
	assert_ok(talk_send(&t, &reply, SOON));
	talk_close(&t);
	sock_close(fd);
	return NULL;
}

/* The name is asked for its peers; 127.0.0.1 is a host that does not answer. */
TEST(a_slow_look_up_and_a_dead_address_leave_time_for_the_seed)
{
	struct message m = { .type = MSG_GET_PEER_LIST }, reply = { 0 };
	struct addr anywhere = { 0 }, who = { 0 }, second, bound;
	struct greeting plain = { NULL, .role = CHANNEL_TO_SEED };
	struct asker as = { .greeting = &plain, .from = &anywhere };
	struct config_seed seed = { .host = "two.example" };
	struct full_listener full;
	pthread_t thread;
	int listener = -1;

	lookup_ms = TIMEOUT_MS;
	full_listener_open(&full);
	second = full.addr;
	second.ip[3] = 2;
	seed.port = second.port;
	assert_ok(sock_listen(&second, &listener, &bound));
	assert_ok(thread_start(&thread, answer_one, &listener, "seed"));
	assert_ok(seed_talk(&seed, &as, &m, MSG_PEER_LIST, NULL,
				 TIMEOUT_MS, &reply, &who));
	assert_true(addr_equal(&who, &second));
	message_clear(&reply);
	thread_join(thread);
	sock_close(listener);
	full_listener_close(&full);
}

/* --- a seed client ------------------------------------------------------ */

static atomic_int lists, reports, refused; /* that ended */

static void on_answer(struct hub *h, const struct config_seed *who,
		      const struct ev_seed *ev)
{
	(void)h;
	if (ev->question != ASK_DEATH)
		atomic_fetch_add(&lists, 1);
	else
		atomic_fetch_add(who->port == 1 ? &refused : &reports, 1);
}

struct fixture {
	struct member member;
	struct config config;
	struct full_listener full;
	struct seeds *seeds;
};

/* Of two seeds the first is silent, the other one refuses at once. */
static int open_seeds(void **state)
{
	struct fixture *f = calloc(1, sizeof *f);
	struct config *c;

	if (f == NULL)
		return -1;
	c = &f->config;
	lookup_ms = 0;
	atomic_store(&lists, 0);
	atomic_store(&reports, 0);
	atomic_store(&refused, 0);
	full_listener_open(&f->full);
	config_init(c);
	c->overlay.seed_timeout_ms = 2 * PATIENCE_MS;
	c->seed_count = 2;
	c->seeds[0] = (struct config_seed){ .name = "silent",
					    .host = "two.example",
					    .port = f->full.addr.port };
	c->seeds[1] = (struct config_seed){ .name = "refuses",
					    .host = "two.example",
					    .port = 1 };
	f->member.config = c;
	*state = f;
	return seeds_start(&f->seeds, &f->member, on_answer, NULL, NULL) == ERR_OK
		       ? 0
		       : -1;
}

static int close_seeds(void **state)
{
	struct fixture *f = *state;

	seeds_stop(f->seeds);
	seeds_join(f->seeds);
	full_listener_close(&f->full);
	free(f);
	return 0;
}

static void report(struct fixture *f, uint64_t seeds, int deaths)
{
	struct effect e = { .kind = EF_DEATH, .death = { .seeds = seeds } };

	e.death.death.id.addr = f->full.addr;
	while (deaths-- > 0)
		seeds_report(f->seeds, &e);
}

#define SEEDS_TEST(name) TEST_WITH(name, open_seeds, close_seeds)

SEEDS_TEST(a_question_does_not_wait_for_reports)
{
	struct effect ask = { .kind = EF_SEED };
	struct fixture *f = *state;

	report(f, 1, 32);
	ask.seed.seed = 1;
	ask.seed.question = ASK_LIST;
	seeds_ask(f->seeds, &ask);
	EVENTUALLY(atomic_load(&lists) == 1);
	assert_int_equal(atomic_load(&reports), 0);
}

SEEDS_TEST(a_report_does_not_wait_for_those_to_a_silent_seed)
{
	struct fixture *f = *state;

	f->config.overlay.seed_timeout_ms = 500;
	report(f, 1, 1);
	EVENTUALLY(atomic_load(&reports) == 1); /* it is known to be silent */
	f->config.overlay.seed_timeout_ms = 2 * PATIENCE_MS;
	report(f, 1, 32);
	report(f, 2, 1);
	EVENTUALLY(atomic_load(&refused) == 1);
	assert_int_equal(atomic_load(&reports), 1);
}

/* The name stood for three seeds and has two addresses now. */
SEEDS_TEST(a_name_that_lost_an_address_loses_an_entry)
{
	struct effect ask = { .kind = EF_SEED };
	struct fixture *f = *state;
	struct config *c = &f->config;

	c->seed_count = 3;
	for (uint8_t i = 0; i < 3; i++) {
		c->seeds[i] = c->seeds[1];
		c->seeds[i].nth = i;
		c->seeds[i].of = 3;
	}
	seeds_configure(f->seeds, c);
	ask.seed.seed = 2;
	ask.seed.question = ASK_LIST;
	seeds_ask(f->seeds, &ask);
	EVENTUALLY(seeds_have_moved(f->seeds));
	seeds_spread(f->seeds, c);
	assert_int_equal(c->seed_count, 2);
}

/* Answers one request as the first seed; hangs up if the list is NULL. */
static enum company company_after(struct fixture *f, int listener,
				  const struct msg_peer_list *list, bool doubt)
{
	struct effect ask = { .kind = EF_SEED, .seed.question = ASK_LIST };
	struct message m = { 0 }, reply = { .type = MSG_PEER_LIST };
	int fd = -1, before = atomic_load(&lists);
	struct addr remote;
	struct talk t;

	seeds_ask(f->seeds, &ask);
	assert_ok(sock_accept(listener, &fd, &remote));
	talk_accept(&t, NULL, fd, NULL, FRAME_BODY_STRANGER_MAX);
	assert_ok(talk_recv(&t, &m, SOON));
	message_clear(&m);
	if (doubt)
		seeds_doubt(f->seeds);
	if (list != NULL) {
		reply.peer_list = *list;
		assert_ok(talk_send(&t, &reply, SOON));
	}
	talk_close(&t);
	sock_close(fd);
	EVENTUALLY(atomic_load(&lists) > before);
	return seeds_company(f->seeds);
}

SEEDS_TEST(company_follows_the_latest_answer)
{
	struct fixture *f = *state;
	struct addr any = f->full.addr, bound;
	struct msg_peer_list empty = { 0 }, partial = { .incomplete = true };
	struct msg_peer_list one = { .count = 1, .peers = { &bound, 1 } };
	struct msg_peer_list other = { .network = "other" };
	int fd = -1;

	any.port = 0;
	assert_ok(sock_listen(&any, &fd, &bound));
	f->config.seeds[0].port = bound.port;
	f->config.overlay.seed_timeout_ms = PATIENCE_MS;
	strcpy(f->config.peer.network, "ours");
	seeds_configure(f->seeds, &f->config);
	/* One seed of two is no majority. */
	assert_int_equal(company_after(f, fd, &empty, false), COMPANY_UNKNOWN);
	f->config.seed_count = 1;
	seeds_configure(f->seeds, &f->config);
	assert_int_equal(company_after(f, fd, &empty, false), COMPANY_NONE);
	assert_int_equal(company_after(f, fd, &empty, true), COMPANY_UNKNOWN);
	assert_int_equal(company_after(f, fd, &one, true), COMPANY_OTHERS);
	assert_int_equal(company_after(f, fd, NULL, false), COMPANY_UNKNOWN);
	assert_int_equal(company_after(f, fd, &other, false), COMPANY_REFUSED);
	assert_int_equal(company_after(f, fd, &partial, false),
			 COMPANY_UNKNOWN);
	sock_close(fd);
}
