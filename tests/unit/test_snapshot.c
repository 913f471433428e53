/* Reuse of the member list. A registry stands in for the only seed. */
#include "test.h"

#include "core/registry/registry.h"
#include "io/transport/seed_talk.h"
#include "roster/snapshot.h"

static struct registry *registry; /* NULL: the seed is down */
static uint64_t starts;
static size_t records_sent;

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
	(void)seed, (void)w, (void)who;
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
