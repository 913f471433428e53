/* The connections and the proven daemons that are kept between direct calls. */
#include "engine/query/kept_calls.h"

#include "engine/query/winners.h"
#include "io/os/clock.h"
#include "test.h"

#include <sys/eventfd.h>

#define KEPT_MAX 64
#define WINNERS_MAX 16

static struct query_connection *idle_connection(void)
{
	struct query_connection *k = calloc(1, sizeof *k);

	if (k == NULL)
		abort();
	k->talk.fd = eventfd(0, EFD_CLOEXEC);
	k->usable = k->offer.unique = true;
	k->heard_ms = INT64_MAX / 2; /* It never gets too old. */
	keys_ids(NULL, k->keys);
	return k;
}

TEST(each_kept_connection_is_taken_once_and_frees_its_slot)
{
	const struct addr to = { 0 };

	for (int round = 0; round < 2; round++) {
		struct query_connection *k;
		int taken = 0;

		for (int i = 0; i < KEPT_MAX + 1; i++)
			kept_call_put(idle_connection());
		for (; (k = kept_call_take(&to, NULL)) != NULL; taken++)
			call_close(k);
		assert_int_equal(taken, KEPT_MAX);
	}
}

TEST(a_full_pool_closes_its_oldest_connection)
{
	for (uint16_t port = 0; port <= KEPT_MAX; port++) {
		struct query_connection *k = idle_connection();

		k->member.id.addr.port = port;
		kept_call_put(k);
	}
	for (uint16_t port = 0; port <= KEPT_MAX; port++) {
		struct query_connection *k =
			kept_call_take(&(struct addr){ .port = port }, nullptr);

		assert_int_equal(k != nullptr, port > 0);
		call_close(k);
	}
}

TEST(a_connection_is_kept_for_75_s_unless_its_relay_needs_the_room)
{
	static const struct {
		int64_t idle_ms;
		bool relay_is_scarce, is_kept;
	} rows[] = { { 15000, false, true },
		     { 75000, false, false },
		     { 5000, true, false } };

	EACH_ROW (i, rows) {
		struct query_connection *k = idle_connection();

		k->heard_ms = clock_ms() - rows[i].idle_ms;
		k->talk.relay_is_scarce = rows[i].relay_is_scarce;
		kept_call_put(k);
		k = kept_call_take(&(struct addr){}, nullptr);
		assert_int_equal(k != nullptr, rows[i].is_kept);
		call_close(k);
	}
}

TEST(a_new_winner_replaces_the_oldest)
{
	struct member_record m = { 0 };

	for (int i = 0; i <= WINNERS_MAX; i++) {
		m.about[0] = (char)('a' + i);
		winner_remember(&m);
	}
	assert_false(winner_find("a", &m));
	assert_true(winner_find("b", &m));
	winner_forget("b");
	assert_false(winner_find("b", &m));
}
