/* micro: what the hot functions of a peer cost, one by one.
 *
 * usage: micro             all of them: one JSON object, ns per call (median)
 *        micro NAME COUNT  one of them, COUNT calls: for a profiler. What is
 *                          measured runs inside of a function called timed_NAME
 *                          (valgrind --toggle-collect=timed_NAME).
 *
 * The node that is stepped is the one of bin/peer, with eight links.
 */
#include "base/crypto.h"
#include "core/node.h"
#include "io/os/clock.h"
#include "io/transport/link.h"
#include "io/transport/talk.h"
#include "wire/codec.h"
#include "../unit/scan_object.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define DATA_BYTES 256
#define NEIGHBORS 8
#define READ_TOGETHER 64 /* messages in a batch */
#define REPEAT_MS 30     /* of one repeat, about */
#define REPEATS 9        /* and the median of so many */
#define CALIBRATE 2000
#define CALLS_MAX 50000 /* messages are made before the clock runs */
#define TIMED __attribute__((noinline)) static void

/* A failure here says nothing about speed: stop. */
static void need(bool ok, const char *what)
{
	if (ok)
		return;
	fprintf(stderr, "micro: %s failed\n", what);
	exit(1);
}

static double now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec * 1e9 + (double)t.tv_nsec;
}

/* --- what they work on ---------------------------------------------------- */

static uint8_t text[DATA_BYTES];
static struct message first; /* and its batch */
static struct batch *first_batch;

static struct identity run_of(unsigned number)
{
	struct identity id = { .incarnation = 1764000000000,
			       .addr = { .ip = { 127, 0, 0, 1 },
					 .port = (uint16_t)(2000 + number),
					 .family = ADDR_V4 } };

	return id;
}

static struct message message_of(uint64_t seq)
{
	struct message m = { .type = MSG_MESSAGE };

	m.message.origin = run_of(999);
	m.message.seq = seq;
	m.message.time_ms = 1764000000000;
	m.message.data = text;
	m.message.data_bytes = sizeof text;
	return m;
}

/* So many messages from that one on. */
static struct batch *batch_of(uint64_t seq, unsigned n)
{
	struct batch_item *items = calloc(n + 1, sizeof *items);
	struct buf bytes = { 0 };
	struct batch *b;

	need(items != NULL, "memory");
	for (unsigned i = 0; i < n; i++) {
		struct message m = message_of(seq + i);

		need(codec_append(&bytes, &m.message, &items[i]) == ERR_OK,
		     "codec_append");
	}
	b = batch_new((uint8_t *)bytes.data, items, n);
	need(b != NULL, "batch_new");
	b->run = run_of(999);
	b->first = seq;
	buf_free(&bytes);
	free(items);
	return b;
}

/* --- bytes and messages --------------------------------------------------- */

TIMED timed_scan(unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		need(scan_object(batch_body(first_batch, 1),
				 batch_body_bytes(first_batch, 1),
				 NULL) == ERR_OK,
		     "scan_object");
}

TIMED timed_decode(unsigned count)
{
	for (unsigned i = 0; i < count; i++) {
		struct message m;

		need(codec_decode(batch_body(first_batch, 1),
				  batch_body_bytes(first_batch, 1), &m,
				  NULL) == ERR_OK,
		     "codec_decode");
		message_clear(&m);
	}
}

TIMED timed_encode(unsigned count)
{
	for (unsigned i = 0; i < count; i++) {
		struct batch *b = NULL;

		need(codec_encode(&first, &b) == ERR_OK, "codec_encode");
		batch_release(b);
	}
}

TIMED timed_hash(unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		(void)batch_id(first_batch, 1);
}

/* --- a node --------------------------------------------------------------- */

static struct config config;
static struct node *node;
static struct effects fx;
static struct batch **batches;         /* for it, made before the clock runs */
static unsigned batch_count, together; /* messages in each */

static void step(const struct event *ev)
{
	node_step(node, clock_ms(), ev, &fx);
}

static void open_node_for(unsigned count, unsigned in_each)
{
	struct node_options o = { .self = run_of(0),
				  .rng_seed = 1,
				  .config = &config };

	config_init(&config);
	node = node_new(&o);
	need(node != NULL, "node_new");
	effects_init(&fx);
	step(&(struct event){ .kind = EV_START });
	for (unsigned i = 0; i < NEIGHBORS; i++) {
		struct msg_peer_request r = { .id = run_of(1 + i),
					      .neighbors = NEIGHBORS };

		step(&(struct event){ .kind = EV_REQUEST,
				      .request = { .conn = 1 + i,
						   .from = r.id.addr,
						   .request = &r } });
	}
	need(node_neighbor_count(node) == NEIGHBORS, "linking");
	batches = calloc(count, sizeof *batches);
	need(batches != NULL, "memory");
	batch_count = count;
	together = in_each;
	for (unsigned i = 0; i < count; i++)
		batches[i] = batch_of(1 + i * in_each, in_each);
}

static void open_node(unsigned count)
{
	open_node_for(count, 1);
}

static void open_node_for_batches(unsigned count)
{
	open_node_for((count + READ_TOGETHER - 1) / READ_TOGETHER,
		      READ_TOGETHER);
}

static void close_node(void)
{
	need(node_stats(node).delivered == batch_count * together,
	     "delivering");
	node_free(node);
	effects_free(&fx);
	for (unsigned i = 0; i < batch_count; i++)
		batch_release(batches[i]);
	free(batches);
}

/* The i-th batch comes over a link. */
static void hear(unsigned i, uint8_t link)
{
	step(&(struct event){ .kind = EV_MESSAGES,
			      .link = link,
			      .messages = { .v = batch_all(batches[i]) } });
}

TIMED timed_step_new(unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		hear(i, 0);
}

/* The same in batches, as a busy neighbor is read; for each message. */
TIMED timed_step_batch(unsigned count)
{
	for (unsigned i = 0; i < count; i += READ_TOGETHER)
		hear(i / READ_TOGETHER, 0);
}

static void open_node_with_message(unsigned count)
{
	(void)count;
	open_node(1);
	hear(0, 0);
}

TIMED timed_step_copy(unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		hear(0, 1);
}

/* --- a link --------------------------------------------------------------- */

#define FLUSH_EVERY 16 /* messages queued, as after one read */

static struct link *link_open;
static int sockets[2];
static pthread_t drainer;

static void *drain(void *arg)
{
	static char away[1 << 16];

	while (read(sockets[1], away, sizeof away) > 0)
		;
	return arg;
}

static void nobody_waits(struct link *l)
{
	(void)l;
}

static struct writer *writer;

static void open_link(unsigned count)
{
	struct link_limits limits = { .outbox_max = 1 << 20,
				      .slow_ms = 60000,
				      .slow_bytes = 1 };
	struct talk t;

	(void)count;
	need(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) == 0, "socketpair");
	talk_accept(&t, NULL, sockets[0], NULL, FRAME_BODY_MAX);
	link_open = link_new(&t, &limits, NULL, nobody_waits);
	need(link_open != NULL, "link_new");
	need(pthread_create(&drainer, NULL, drain, NULL) == 0, "thread");
	need(writer_start(&writer) == ERR_OK, "writer_start");
	link_use_writer(link_open, writer);
}

TIMED timed_link(unsigned count)
{
	struct slice v = batch_all(first_batch);

	for (unsigned i = 0; i < count; i++) {
		while (link_queue(link_open, &v) == ERR_FULL)
			link_flush(link_open);
		if (i % FLUSH_EVERY == FLUSH_EVERY - 1)
			link_flush(link_open);
	}
	while (link_backlog(link_open) > 0)
		link_flush(link_open);
}

static void close_link(void)
{
	link_close(link_open);
	writer_end(writer);
	link_release(link_open);
	shutdown(sockets[0], SHUT_RDWR);
	pthread_join(drainer, NULL);
	close(sockets[0]);
	close(sockets[1]);
}

/* --- all of it ------------------------------------------------------------ */

static const struct subject {
	const char *name;
	void (*run)(unsigned count);
	void (*prepare)(unsigned count);
	void (*clean_up)(void);
} subjects[] = {
	{ "scan", timed_scan, NULL, NULL },
	{ "decode", timed_decode, NULL, NULL },
	{ "encode", timed_encode, NULL, NULL },
	{ "hash", timed_hash, NULL, NULL },
	{ "step_new", timed_step_new, open_node, close_node },
	{ "step_batch", timed_step_batch, open_node_for_batches, close_node },
	{ "step_copy", timed_step_copy, open_node_with_message, close_node },
	{ "link", timed_link, open_link, close_link },
};

#define SUBJECTS (sizeof subjects / sizeof *subjects)

/* ns of a call. */
static double measure(const struct subject *s, unsigned count)
{
	double begin, end;

	if (s->prepare != NULL)
		s->prepare(count);
	begin = now_ns();
	s->run(count);
	end = now_ns();
	if (s->clean_up != NULL)
		s->clean_up();
	return (end - begin) / count;
}

static int by_size(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

static double median_ns(const struct subject *s)
{
	double ns[REPEATS], once = measure(s, CALIBRATE);
	double fit = REPEAT_MS * 1e6 / (once > 1 ? once : 1);
	unsigned count = fit > CALLS_MAX ? CALLS_MAX : (unsigned)fit + 1;

	for (unsigned i = 0; i < REPEATS; i++)
		ns[i] = measure(s, count);
	qsort(ns, REPEATS, sizeof *ns, by_size);
	return ns[REPEATS / 2];
}

static int run_one(const char *name, const char *times)
{
	unsigned count = (unsigned)strtoul(times, NULL, 10);

	for (size_t i = 0; i < SUBJECTS; i++)
		if (strcmp(subjects[i].name, name) == 0 && count > 0) {
			printf("{\"%s\": %.1f}\n", name,
			       measure(&subjects[i], count));
			return 0;
		}
	fprintf(stderr, "micro: no subject %s, or no count\n", name);
	return 2;
}

int main(int argc, char **argv)
{
	need(crypto_init() == ERR_OK, "crypto_init");
	for (size_t i = 0; i < sizeof text; i++)
		text[i] = (uint8_t)('a' + i % 26);
	first = message_of(1);
	first_batch = batch_of(1, 1);
	if (argc == 3)
		return run_one(argv[1], argv[2]);
	if (argc != 1) {
		fprintf(stderr, "usage: micro [NAME COUNT]\n");
		return 2;
	}
	for (size_t i = 0; i < SUBJECTS; i++)
		printf("%s\"%s\": %.1f", i == 0 ? "{" : ", ", subjects[i].name,
		       median_ns(&subjects[i]));
	printf("}\n");
	return 0;
}
