/* When a relayed member pings its tunnel, and gives it up (R28). */
#include "core/tunnel_timer.h"

#include "test.h"

#define OPENED_MS 100000
#define RTT_MS 150
#define MINUTE_MS 60000

static const struct config_liveness defaults = { .interval_ms = 5000,
						 .timeout_ms = 15000 };

/* Times count from the opening of the tunnel, and 0 means never. */
struct day {
	int64_t link_since_ms; /* the link is older than the tunnel if < 0 */
	int64_t link_silent_ms, seed_silent_ms;
	int64_t call_ms, other_frames_every_ms;
};

struct outcome {
	int64_t pings_ms[MINUTE_MS / 100], dead_ms;
	size_t pings;
};

static bool has_come(int64_t event_ms, int64_t ms)
{
	return event_ms != 0 && ms >= event_ms;
}

/* Drives a timer for a minute, beside a link that pings at each interval. */
static struct outcome live(const struct config_liveness *c, struct day d)
{
	struct tunnel_timer t = tunnel_timer_start(c, 0, OPENED_MS);
	struct neighbor link = { .since_ms = OPENED_MS + d.link_since_ms,
				 .heard_ms = OPENED_MS + d.link_since_ms,
				 .rtt_ms = RTT_MS };
	struct outcome o = {};

	for (int64_t ms = 1; ms <= MINUTE_MS && o.dead_ms == 0; ms++) {
		int64_t now_ms = OPENED_MS + ms;
		int64_t every_ms = d.other_frames_every_ms;

		if (now_ms >= link.heard_ms + c->interval_ms + RTT_MS &&
		    !has_come(d.link_silent_ms, ms))
			link.heard_ms = now_ms;
		if ((now_ms == t.pinged_ms + RTT_MS && o.pings > 0 &&
		     !has_come(d.seed_silent_ms, ms)) ||
		    ms == d.call_ms || (every_ms > 0 && ms % every_ms == 0))
			tunnel_timer_note_frame(&t, now_ms);
		if (ms == d.call_ms)
			tunnel_timer_note_call(&t);
		if (now_ms >= t.dead_ms)
			o.dead_ms = ms;
		if (now_ms >= t.ping_ms && has_come(d.link_since_ms, ms))
			tunnel_timer_note_link(&t, &link);
		if (now_ms >= t.ping_ms) {
			tunnel_timer_note_ping(&t, now_ms);
			o.pings_ms[o.pings++] = ms;
		}
	}
	return o;
}

TEST(links_put_off_pings_only_while_they_prove_something)
{
	static const struct {
		const char *name;
		struct day day;
		int64_t pings_ms[3], dead_ms;
	} rows[] = {
		{ "no link", {}, .pings_ms = { 5000, 10000, 15000 } },
		{ "an old link",
		  { .link_since_ms = -1 },
		  .pings_ms = { 20000, 40000, 60000 } },
		{ "a new link",
		  { .link_since_ms = 1000 },
		  .pings_ms = { 5000, 25000, 45000 } },
		{ "news from the seed",
		  { .link_since_ms = -1, .other_frames_every_ms = 1000 },
		  .pings_ms = { 20000, 40000, 60000 } },
		{ "an early call",
		  { .link_since_ms = -1, .call_ms = 1 },
		  .pings_ms = { 5000, 25000, 45000 } },
		{ "a late call",
		  { .link_since_ms = -1, .call_ms = 12000 },
		  .pings_ms = { 12000, 32000, 52000 } },
		{ "the link dies",
		  { .link_since_ms = -1, .link_silent_ms = 6000 },
		  .pings_ms = { 10799, 15799, 20799 } },
		{ "the line dies",
		  { .link_since_ms = -1,
		    .link_silent_ms = 6000,
		    .seed_silent_ms = 6000 },
		  .pings_ms = { 10799, 15799, 20799 },
		  .dead_ms = 20799 },
		{ "the seed dies",
		  { .link_since_ms = -1, .seed_silent_ms = 1 },
		  .pings_ms = { 20000, 25000, 30000 },
		  .dead_ms = 30000 },
		{ "the seed dies, and there is no link",
		  { .seed_silent_ms = 1 },
		  .pings_ms = { 5000, 10000, 15000 },
		  .dead_ms = 15000 },
	};

	EACH_NAMED_ROW (i, rows) {
		struct outcome o = live(&defaults, rows[i].day);

		for (size_t k = 0; k < COUNT_OF(rows[i].pings_ms); k++)
			assert_int_equal(o.pings_ms[k], rows[i].pings_ms[k]);
		assert_int_equal(o.dead_ms, rows[i].dead_ms);
	}
}

TEST(the_seed_never_waits_two_timeouts_for_a_ping)
{
	static const struct {
		struct config_liveness limits;
		int64_t pause_ms;
	} rows[] = {
		{ { .interval_ms = 500, .timeout_ms = 1500 }, 2000 },
		{ { .interval_ms = 5000, .timeout_ms = 6000 }, 11000 },
		{ { .interval_ms = 5000, .timeout_ms = 60000 }, 20000 },
		{ { .interval_ms = 25000, .timeout_ms = 75000 }, 25000 },
	};

	EACH_ROW (i, rows) {
		struct outcome o = live(&rows[i].limits,
					(struct day){ .link_since_ms = -1 });

		assert_int_equal(o.pings_ms[1] - o.pings_ms[0],
				 rows[i].pause_ms);
		assert_int_equal(o.dead_ms, 0);
	}
}

TEST(a_distant_seed_has_longer_for_its_answer)
{
	struct tunnel_timer t = tunnel_timer_start(&defaults, 1800, OPENED_MS);

	assert_int_equal(t.dead_ms, OPENED_MS + 15000 + 1800);
}
