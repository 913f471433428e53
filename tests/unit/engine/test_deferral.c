/* When the daemon sends a client's message before its commit. */
#include "engine/gateway/local_impl.h"

#include "frames.h"
#include "sockets.h"

#include "engine/member/publisher.h"

#define CLIENTS 2

struct fixture {
	struct config config;
	struct member me;
	struct host host;
	struct guest guests[CLIENTS];
	int sockets[CLIENTS]; /* the clients' ends */
};

static const struct identity self = {
	.incarnation = 1, .addr = { { 127, 0, 0, 1 }, 1, .family = ADDR_V4 }
};
static uint64_t last_seq;
static bool was_deferred;

/* tests/rules.mk wraps the real function with this. */
enum err __wrap_publisher_send_for(struct member *me, const struct proxy *proxy,
				   const struct line *lines, size_t n,
				   struct range *said);

enum err __wrap_publisher_send_for(struct member *me, const struct proxy *proxy,
				   const struct line *lines, size_t n,
				   struct range *said)
{
	(void)me;
	(void)lines;
	*said = (struct range){ self, last_seq + 1, last_seq + n };
	last_seq += n;
	was_deferred = proxy->defers;
	return ERR_OK;
}

/* Sends a message that nobody waits for, and returns whether it is deferred. */
static bool defers(struct fixture *f, size_t client)
{
	struct guest *g = &f->guests[client];
	struct batch *b = batch_of(&self, 1, 1, "x");
	struct slice all = batch_all(b);

	batch_mark(b, FRAME_DEFERRED, 0);
	assert_int_equal(write(f->sockets[client], b->bytes, slice_bytes(&all)),
			 slice_bytes(&all));
	batch_release(b);
	assert_true(framed_read_available(&g->conn));
	assert_true(guest_handle_frames(&f->host, g));
	return was_deferred;
}

static void commit(struct fixture *f)
{
	f->host.now.published = f->host.journal.committed = last_seq;
}

static void begin(struct fixture *f)
{
	config_init(&f->config);
	f->me.config = &f->config;
	f->host = (struct host){ .me = &f->me,
				 .is_daemon = true,
				 .may_publish = true,
				 .now = { .self = self, .kept = true },
				 .journal.id = 1 };
	for (size_t i = 0; i < CLIENTS; i++) {
		int pair[2];

		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
		f->guests[i] = (struct guest){ .accepted = true,
					       .copies = true,
					       .data_max = 1 };
		framed_open(&f->guests[i].conn, pair[0]);
		f->sockets[i] = pair[1];
	}
	last_seq = 0;
	assert_false(defers(f, 0)); /* the journal must have the run */
	commit(f);
}

static void end(struct fixture *f)
{
	for (size_t i = 0; i < CLIENTS; i++) {
		framed_close(&f->guests[i].conn);
		close(f->sockets[i]);
	}
}

FIXTURE(begin, end);

FIXTURE_TEST(a_message_is_deferred_behind_committed_ones_and_its_own_copies)
{
	assert_true(defers(f, 0));
	assert_true(defers(f, 0));
	commit(f);
	assert_true(defers(f, 1));
}

FIXTURE_TEST(sync_always_defers_nothing)
{
	assert_true(defers(f, 0));
	f->config.store.sync_ms = 0;
	assert_false(defers(f, 0));
	commit(f);
	assert_false(defers(f, 0));
}

/* If that client did not return after a crash, the run would have a hole. */
FIXTURE_TEST(nothing_is_deferred_behind_an_uncommitted_one_of_another_client)
{
	assert_true(defers(f, 0));
	assert_false(defers(f, 1));
	assert_false(defers(f, 1)); /* it has no copy of its previous one */
	assert_false(defers(f, 0)); /* its copy is no longer the last message */
}

FIXTURE_TEST(nothing_is_deferred_behind_an_uncommitted_one_of_the_daemon)
{
	assert_true(defers(f, 0));
	f->host.now.published = ++last_seq;
	assert_false(defers(f, 0));
}

FIXTURE_TEST(nothing_is_deferred_without_a_working_journal_and_a_neighbor)
{
	f->host.journal.stalled = true;
	assert_false(defers(f, 0));
	commit(f);
	f->host.journal.stalled = false;
	f->host.journal.id = 0;
	assert_false(defers(f, 0));
	commit(f);
	f->host.journal.id = 1;
	f->host.now.kept = false;
	assert_false(defers(f, 0));
}
