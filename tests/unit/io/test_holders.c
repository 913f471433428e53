/* How the holders travel from seeds to a copy, and to the disk. */
#include "io/transport/holders.h"

#include "io/os/state.h"
#include "sockets.h"

#include <errno.h>

#define A "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define B "BAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

static const struct key_id first_key = { { 1 } }, second_key = { { 2 } };
static bool disk_is_full;
static int writes;

enum err __real_state_write(struct state *s, const char *name,
			    const void *bytes, size_t n);
enum err __wrap_state_write(struct state *s, const char *name,
			    const void *bytes, size_t n);
enum err __wrap_state_write(struct state *s, const char *name,
			    const void *bytes, size_t n)
{
	writes++;
	errno = ENOSPC;
	return disk_is_full ? ERR_SYSTEM
			    : __real_state_write(s, name, bytes, n);
}

struct fixture {
	char room[ROOM_MAX];
	struct state *state;
	struct holders *seeds[2], *copy;
};

static struct holders *opened(const char *folder, bool of_seed)
{
	struct holders *h = holders_new();

	holders_note_key(h, &first_key);
	holders_open(h, "shops", folder, of_seed);
	return h;
}

static void open_all(struct fixture *f)
{
	struct buf why = { 0 };

	room_make(f->room);
	assert_ok(state_open(&f->state, f->room, &why));
	f->seeds[0] = opened("", true);
	f->seeds[1] = opened("", true);
	f->copy = opened(f->room, false);
	disk_is_full = false;
	writes = 0;
}

static void close_all(struct fixture *f)
{
	holders_free(f->seeds[0]);
	holders_free(f->seeds[1]);
	holders_free(f->copy);
	state_close(f->state);
	room_remove(f->room);
}

FIXTURE(open_all, close_all);

static struct addr address_of(int seed)
{
	return (struct addr){ .family = ADDR_V4, .port = (uint16_t)(seed + 1) };
}

/* Returns whether the seed has sent its table. */
static bool finish(struct fixture *f, int seed, struct holders_question q,
		   struct msg_peer_list reply)
{
	struct addr a = address_of(seed);
	struct buf text = { 0 };

	holders_answer(f->seeds[seed], q.sum, &reply, &text);
	holders_learn(f->copy, &a, q, &reply);
	buf_free(&text);
	return reply.names.n > 0;
}

static bool ask(struct fixture *f, int seed)
{
	struct addr a = address_of(seed);

	return finish(f, seed, holders_ask(f->copy, &a),
		      (struct msg_peer_list){ .network = "shops" });
}

static void restart(struct fixture *f, bool of_seed)
{
	holders_free(f->copy);
	f->copy = opened(f->room, of_seed);
}

FIXTURE_TEST(only_the_holder_proves_a_name)
{
	assert_true(holders_use_first(f->seeds[0], "office", A));
	assert_true(holders_replace(f->seeds[0], "kiosk", HOLDER_ANY));
	assert_true(ask(f, 0));
	assert_int_equal(holders_check(f->copy, "office", A), NAME_PROVEN);
	assert_int_equal(holders_check(f->copy, "office", B), NAME_UNPROVEN);
	assert_int_equal(holders_check(f->copy, "office", ""), NAME_UNPROVEN);
	assert_int_equal(holders_check(f->copy, "kiosk", ""), NAME_OPEN);
	assert_int_equal(holders_check(f->copy, "till", B), NAME_OPEN);
	assert_int_equal(holders_check(NULL, "office", B), NAME_OPEN);
}

FIXTURE_TEST(a_seed_that_lags_sends_its_table_once_for_each_change)
{
	assert_true(holders_replace(f->seeds[0], "office", B));
	assert_true(holders_use_first(f->seeds[1], "office", A));
	assert_true(ask(f, 0));
	assert_true(ask(f, 1));
	assert_false(ask(f, 0));
	assert_false(ask(f, 1));
	assert_int_equal(holders_check(f->copy, "office", B), NAME_PROVEN);
	assert_true(holders_use_first(f->seeds[1], "till", A));
	assert_true(ask(f, 1));
	assert_int_equal(holders_check(f->copy, "till", A), NAME_PROVEN);
}

FIXTURE_TEST(a_table_that_is_not_opened_asks_for_nothing)
{
	assert_true(holders_use_first(f->seeds[0], "office", A));
	holders_free(f->copy);
	f->copy = holders_new();
	assert_false(ask(f, 0));
	assert_true(holders_await_seed(f->copy));
}

FIXTURE_TEST(a_seed_of_another_network_is_not_heard)
{
	struct addr a = address_of(0);

	assert_true(holders_use_first(f->seeds[0], "office", A));
	assert_true(finish(f, 0, holders_ask(f->copy, &a),
			   (struct msg_peer_list){ .network = "staging" }));
	assert_int_equal(holders_check(f->copy, "office", B), NAME_OPEN);
	assert_true(holders_await_seed(f->copy));
}

FIXTURE_TEST(a_new_network_key_ends_a_copy_and_the_replies_under_way)
{
	struct addr a = address_of(0);
	struct holders_question early = holders_ask(f->copy, &a);

	assert_true(holders_use_first(f->seeds[0], "office", A));
	assert_true(ask(f, 0));
	holders_note_key(f->copy, &first_key);
	assert_false(holders_await_seed(f->copy));
	holders_give_up(f->copy);
	holders_note_key(f->copy, &second_key);
	holders_note_key(f->seeds[0], &second_key);
	assert_true(finish(f, 0, early, (struct msg_peer_list){ .count = 0 }));
	assert_true(holders_await_seed(f->copy));
	assert_int_equal(holders_check(f->copy, "office", B), NAME_OPEN);
	assert_true(ask(f, 0));
	assert_int_equal(holders_check(f->copy, "office", B), NAME_UNPROVEN);
}

FIXTURE_TEST(even_an_empty_copy_is_saved_but_only_once_a_seed_has_answered)
{
	holders_give_up(f->copy);
	assert_false(holders_await_seed(f->copy));
	assert_true(holders_save(f->copy, f->state, NULL));
	assert_int_equal(writes, 0);
	for (int i = 0; i < 2; i++) {
		assert_false(ask(f, 0));
		assert_true(holders_save(f->copy, f->state, NULL));
		restart(f, false);
		assert_false(holders_await_seed(f->copy));
	}
	assert_int_equal(writes, 1);
}

FIXTURE_TEST(a_failed_save_is_repeated)
{
	assert_true(holders_use_first(f->seeds[0], "office", A));
	assert_true(ask(f, 0));
	disk_is_full = true;
	assert_false(holders_save(f->copy, f->state, NULL));
	assert_false(holders_save(f->copy, f->state, NULL));
	disk_is_full = false;
	assert_true(holders_save(f->copy, f->state, NULL));
	restart(f, false);
	assert_int_equal(holders_check(f->copy, "office", A), NAME_PROVEN);
}

FIXTURE_TEST(a_seed_sets_a_damaged_table_aside)
{
	assert_ok(state_write(f->state, "names", "seedpeer-nam", 12));
	restart(f, false);
	assert_true(holders_await_seed(f->copy));
	restart(f, true);
	assert_true(holders_save(f->copy, f->state, NULL));
	assert_true(state_has(f->state, "names.bad"));
	restart(f, true);
	assert_true(holders_is_vacant(f->copy, "office"));
}
