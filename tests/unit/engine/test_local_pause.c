/* A pause of the daemon does not make its readers count as stalled. */
#include "engine/gateway/local.c" /* NOLINT(bugprone-suspicious-include) */

#include "sockets.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

static int64_t time_ms;
static bool reader_counts;

/* tests/rules.mk wraps the real functions with these. */
__typeof__(clock_ms) __wrap_clock_ms;
__typeof__(hub_watch) __wrap_hub_watch;
__typeof__(acks_step) __wrap_acks_step;

int64_t __wrap_clock_ms(void)
{
	return time_ms;
}

struct outlook __wrap_hub_watch(struct hub *h, struct reader_watch *w)
{
	reader_counts = w->slowest.set;
	return (struct outlook){ 0 };
}

struct journal_state __wrap_acks_step(struct acks *a, struct member *me,
				      const struct outlook *node,
				      int64_t patience_ms)
{
	return (struct journal_state){ 0 };
}

static bool counts_after(struct local *l, int64_t ms)
{
	time_ms += ms;
	refresh_member_state(l);
	return reader_counts;
}

TEST(a_reader_stalls_only_while_the_daemon_runs)
{
	static struct member me;
	struct guest g = { .cursor.begun = true, .reading_ms = 10 * TICK_MS };
	struct local l = { .host.me = &me, .n = 1, .guests = { &g } };

	assert_true(counts_after(&l, 60000)); /* counts as two ticks */
	assert_int_equal(time_ms - g.pace_ms, 2 * TICK_MS);
	for (int tick = 3; tick < 10; tick++)
		assert_true(counts_after(&l, TICK_MS));
	assert_false(counts_after(&l, TICK_MS));
	assert_false(counts_after(&l, 60000));
}

TEST(a_client_may_pause_for_a_second_to_empty_its_queue)
{
	struct host h = { .now.end = 1 };
	struct guest g = { .paused = true, .reading_ms = INT64_MAX };

	guest_send_pending(&h, &g);
	assert_int_equal(g.reading_ms, time_ms + 1000);
}
