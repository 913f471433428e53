/* Reuse of the member list. A registry stands in for the only seed. */
#include "test.h"

#include "core/registry/registry.h"
#include "io/os/clock.h"
#include "io/transport/dial.h"
#include "io/transport/seed_talk.h"
#include "engine/roster/census.h"

#include <stdatomic.h>

static struct registry *registry; /* NULL: the seed is down */
static uint64_t starts;
static size_t records_sent;
static int connect_ms; /* to the seed */
static atomic_uint probes;

__typeof__(dial_open) __wrap_dial_open;
__typeof__(seed_talk) __wrap_seed_talk;
__typeof__(talk_ask) __wrap_talk_ask;
__typeof__(talk_close) __wrap_talk_close;

enum err __wrap_talk_ask(struct talk *t, const struct message *question,
			 enum message_type type, struct message *reply,
			 int64_t deadline_ms)
{
	static struct member_record room[MEMBERS_MAX];

	(void)t, (void)deadline_ms;
	if (registry == NULL)
		return ERR_REFUSED;
	*reply = (struct message){ type, .peer_list.incarnation = starts };
	registry_members(registry, &question->get_peer_list, room,
			 &reply->peer_list);
	records_sent += reply->peer_list.members.n;
	return ERR_OK;
}

enum err __wrap_seed_talk(const struct config_seed *seed,
			  const struct asker *as,
			  const struct message *question,
			  enum message_type type, struct waker *w,
			  int64_t timeout_ms, struct message *reply,
			  struct addr *who)
{
	(void)seed, (void)who;
	if (connect_ms > 0 &&
	    waker_sleep(w, clock_ms() + connect_ms) == ERR_STOPPED)
		return ERR_STOPPED;
	return __wrap_talk_ask(as->keep, question, type, reply, timeout_ms);
}

void __wrap_talk_close(struct talk *t)
{
	(void)t;
}

static struct identity peer(uint16_t port)
{
	return (struct identity){ 1, { { 127, 0, 0, 1 }, port, ADDR_V4, 0 } };
}

/* Only a pipeline answers, at port 1. It has the name of the machine. */
enum err __wrap_dial_open(struct talk *t, struct dialing *d)
{
	(void)t;
	probes++;
	if (d->to->port != 1)
		return ERR_REFUSED;
	*d->reply = (struct message){ MSG_VIEW, .view = { .id = peer(1),
							  .about = "off",
							  .no_daemon = true } };
	return ERR_OK;
}

static void start_seed(uint16_t members)
{
	registry_free(registry);
	registry = registry_new(&(struct registry_config){
		.peers_max = 9, .period_ms = 60000, .lease_periods = 3 });
	starts++;
	for (; members > 0; members--) {
		struct identity id = peer(members);

		assert_int_equal(registry_put_about(registry, &id,
						    &(struct hash){ 0 }, "", 0),
				 ERR_OK);
	}
}

static void expect_list(struct snapshot_cache *cache, size_t count, bool sent)
{
	static const struct config config = { .seed_count = 1 };
	struct snapshot_options o = { &config, .deadline_ms = INT64_MAX,
				      .quiet = true, .cache = cache };
	struct snapshot list;

	records_sent = 0;
	assert_int_equal(snapshot_take(&list, &o), ERR_OK);
	assert_int_equal(list.count, count);
	assert_int_equal(list.certain, registry != NULL);
	assert_int_equal(records_sent > 0, sent);
	snapshot_free(&list);
}

TEST(the_list_is_reused_until_the_seed_changes_restarts_or_stops)
{
	struct snapshot_cache cache = { 0 };
	struct identity first = peer(1);

	start_seed(3);
	expect_list(&cache, 3, true);
	expect_list(&cache, 3, false);
	registry_remove(registry, &first);
	expect_list(&cache, 2, true);
	expect_list(&cache, 2, false);
	start_seed(4); /* with as many changes as before */
	expect_list(&cache, 4, true);
	registry_free(registry);
	registry = NULL;
	expect_list(&cache, 0, false);
	buf_free(&cache.records);
}

/* Counts with one known machine, which is off. Returns the number of probes. */
static unsigned count(struct snapshot_cache *cache)
{
	static const struct config config = { .seed_count = 1 };
	struct snapshot_options o = { &config, .quiet = true, .cache = cache };
	struct record off = { .key = { "$off", 4 },
			      .writer = { "off", 3 },
			      .data = { (const uint8_t *)"127.0.0.1:99 ", 13 },
			      .version = 1 };
	struct buf machines = { 0 };
	struct snapshot list;

	probes = 0;
	record_add(&machines, &off);
	assert_int_equal(census_take(&list, &o,
				     (struct bytes){ (void *)machines.data,
						     machines.len },
				     CENSUS_SEARCH),
			 ERR_OK);
	assert_int_equal(list.count, 3);
	assert_int_equal(list.absent, 1);
	snapshot_free(&list);
	buf_free(&machines);
	return probes;
}

TEST(a_patient_count_waits_for_a_distant_seed)
{
	struct snapshot_cache cache = { .patient = true };

	start_seed(3);
	connect_ms = 450;
	assert_int_equal(count(&cache), 1);
	connect_ms = 0;
	buf_free(&cache.records);
}

TEST(absent_machines_are_probed_again_after_a_change_or_an_hour)
{
	struct snapshot_cache cache = { .patient = true };

	start_seed(3);
	assert_int_equal(count(&cache), 1);
	assert_int_equal(count(&cache), 0);
	cache.confirmed_until_ms -= 3600000;
	assert_int_equal(count(&cache), 1);
	start_seed(3);
	assert_int_equal(count(&cache), 1);
	buf_free(&cache.records);
}

TEST(a_list_that_the_probes_correct_is_never_trusted)
{
	struct snapshot_cache cache = { .patient = true };
	struct identity pipeline = peer(1);

	start_seed(3);
	registry_remove(registry, &pipeline);
	assert_int_equal(registry_put_about(registry, &pipeline,
					    &(struct hash){ 0 }, "off", 0),
			 ERR_OK);
	assert_int_equal(count(&cache), 2);
	assert_int_equal(count(&cache), 2);
	buf_free(&cache.records);
}
