/* What the daemon tells a program about a published message. tests/rules.mk
 * wraps the hub, the journal and the publisher with the functions here. */
#include "engine/gateway/rpc_publish.h"

#include "invariants/invariant.h"
#include "test.h"

#include "engine/gateway/acks.h"
#include "engine/gateway/sender_log.h"
#include "engine/gateway/senders.h"
#include "engine/member/hub/hub.h"
#include "engine/member/journal.h"
#include "engine/member/publisher.h"
#include "engine/values/machines.h"
#include "io/os/clock.h"
#include "io/os/state.h"

#include <errno.h>
#include <unistd.h>

static const struct identity self = {
	.incarnation = 1, .addr = { { 127, 0, 0, 1 }, 1, .family = ADDR_V4 }
};
static struct config config = { .store.sync_ms = 1000 };
static struct member me = { .config = &config };
static struct outlook node;
static size_t machines;
static uint64_t synced;
static int64_t waited_until_ms;
static bool out_of_memory;

WRAP(hub_outlook);
struct outlook __wrap_hub_outlook(struct hub *h)
{
	(void)h;
	return node;
}

WRAP(hub_wait_taken);
bool __wrap_hub_wait_taken(struct hub *h, uint64_t seq, int64_t deadline_ms)
{
	(void)h;
	(void)seq;
	waited_until_ms = deadline_ms;
	return false;
}

WRAP(machines_count_full);
size_t __wrap_machines_count_full(const struct member *m)
{
	(void)m;
	return machines;
}

WRAP(journal_state);
struct journal_state __wrap_journal_state(struct journal *j)
{
	(void)j;
	return (struct journal_state){ 1, .committed = 1, .synced = synced };
}

WRAP(journal_request_flush);
void __wrap_journal_request_flush(struct journal *j, uint64_t commit,
				  uint64_t sync)
{
	(void)j;
	(void)commit;
	synced = sync;
}

/* Memory runs out after the message has got its seq. */
WRAP(publisher_send_for);
enum err __wrap_publisher_send_for(struct member *m, const struct proxy *proxy,
				   const struct line *lines, size_t n,
				   struct range *said)
{
	(void)m;
	(void)lines;
	assert_true(
		proxy->numbered(proxy->ctx, &(struct range){ self, 1, n }, 1));
	*said = (struct range){ .first = 1 };
	out_of_memory = true;
	return ERR_NOMEM;
}

WRAP(state_write);
enum err __wrap_state_write(struct state *s, const char *name,
			    const void *bytes, size_t n)
{
	errno = ENOMEM;
	return out_of_memory ? ERR_SYSTEM : state_append(s, name, bytes, n);
}

TEST(a_message_is_queued_while_another_machine_waits_for_it)
{
	static const struct {
		struct outlook node;
		size_t machines;
		bool queued;
	} rows[] = {
		{ { .single = true, .taken = 1 }, 1, false },
		{ { .single = true, .taken = 1 }, 2, true },
		{ { .taken = 0 }, 1, true },
		{ { .kept = true }, 2, true },
		{ { .kept = true, .taken = 1 }, 2, false },
		{ { .kept = true, .taken = 1, .outage = true }, 2, true },
	};
	const struct range sent = { self, 1, 1 };

	EACH_ROW (i, rows) {
		node = rows[i].node;
		node.self = self;
		machines = rows[i].machines;
		assert_int_equal(acks_is_queued(&me, &node, &sent, false),
				 rows[i].queued);
	}
}

TEST(a_single_daemon_syncs_what_it_calls_queued)
{
	node = (struct outlook){ .single = true, .taken = 1 };
	for (machines = 1; machines <= 2; machines++) {
		struct acks a = { .given = 1, .syncs_alone = true };

		synced = 0;
		(void)acks_step(&a, &me, &node, 0);
		assert_int_equal(a.safe, machines == 1);
		(void)acks_step(&a, &me, &node, 0);
		assert_int_equal(a.safe, 1);
	}
}

TEST(a_silent_neighbor_gets_half_of_a_short_call)
{
	struct rpc_request q = { .deadline_ms = clock_ms() + 1000 };
	struct rpc_call c = { .client.me = &me, .request = &q };

	node = (struct outlook){ self, .kept = true, .asked = 1 };
	rpc_await_neighbor(&c, &(struct range){ self, 1, 1 });
	assert_compare(waited_until_ms, <=, clock_ms() + 500);
}

TEST(a_distant_neighbor_gets_eight_round_trips_more)
{
	struct rpc_request q = { .deadline_ms = clock_ms() + 60000 };
	struct rpc_call c = { .client.me = &me, .request = &q };
	int64_t began_ms = clock_ms();

	node = (struct outlook){ self, .kept = true, .asked = 1 };
	distance_note(650);
	rpc_await_neighbor(&c, &(struct range){ self, 1, 1 });
	distance_note(0);
	assert_in_range(waited_until_ms - 6200, began_ms, clock_ms());
}

/* A pending line would later name the message that gets its seq. */
TEST(an_unsent_message_leaves_no_pending_line_even_without_memory)
{
	char folder[] = "/tmp/seedpeer-XXXXXX";
	struct rpc_request q = { RPC_PUBLISH, .data.at = (const void *)"",
				 .sender = "till", .number = 1 };
	struct rpc_call c = { .client.me = &me, .request = &q };
	struct buf text = { 0 };
	struct sender_log log;

	assert_int_equal(state_open(&me.state, mkdtemp(folder), &text), ERR_OK);
	me.journal = (void *)&me;
	node = (struct outlook){ self, .single = true };
	assert_int_equal(senders_serve(&c), RPC_UNAVAILABLE);
	assert_true(out_of_memory);
	assert_int_equal(state_read(me.state, "sender-till.log", 1000, &text),
			 ERR_OK);
	assert_true(sender_log_parse(text.data, text.len, &log));
	assert_int_equal(log.pending.number, 0);
	unlink(state_path(me.state, "sender-till.log"));
	unlink(state_path(me.state, "lock"));
	state_close(me.state);
	assert_int_equal(rmdir(folder), 0);
	buf_free(&text);
	buf_free(&c.reason);
}
