/* The start of a subscription, from the client's Follow to the daemon's
 * cursor. */
#include "engine/client/attach.h"
#include "engine/gateway/local_impl.h"

#include "node_fixture.h"

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define SINCE_MS 500000

static int64_t now_ms;
static int64_t fetched_ms; /* the start that the node was told of; or 0 */

int64_t __wrap_clock_ms(void);
void __wrap_hub_fetch_since(struct hub *h, int64_t since_ms);

int64_t __wrap_clock_ms(void)
{
	return now_ms;
}

void __wrap_hub_fetch_since(struct hub *h, int64_t since_ms)
{
	(void)h;
	fetched_ms = since_ms;
}

/* The client asks at that age, and the daemon reads it delay_ms later. */
static struct cursor follow(bool resumes, int64_t age_ms, int64_t delay_ms)
{
	static struct config config;
	struct node_options o = { .config = &config, .self = number_id(SELF) };
	struct profile profile = { .subscribes = true, .topics = "" };
	struct member me = { .config = &config };
	struct host h = { .me = &me };
	struct guest g = { 0 };
	struct attach a = { .profile = &profile,
			    .config = &config,
			    .resumes = resumes,
			    .since_ms = SINCE_MS,
			    .stop_fd = eventfd(1, 0) };
	const char *why;
	int pair[2], kept;

	config_init(&config);
	assert_int_equal(config_set_text(&config, "seeds.a=127.0.0.1:1", &why),
			 ERR_OK);
	now_ms = SINCE_MS + age_ms;
	fetched_ms = 0;
	assert_int_equal(hub_new(&me.hub, &me, &o), ERR_OK);
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	kept = dup(pair[1]);
	assert_false(attach_member(&a, pair[1])); /* it awaits no reply */
	now_ms += delay_ms;
	framed_open(&g.conn, pair[0]);
	assert_true(framed_read_available(&g.conn));
	(void)guest_handle_frames(&h, &g);
	assert_true(g.accepted);
	framed_close(&g.conn);
	hub_free(me.hub);
	close(kept);
	close(a.stop_fd);
	return g.cursor;
}

TEST(a_reader_keeps_its_start_whenever_it_is_served)
{
	static const struct {
		bool resumes;
		int64_t age_ms, delay_ms;
		bool fetches;
	} rows[] = {
		{ false, 0, 0, false },  { false, 0, 1, true },
		{ false, 40, 60, true }, { false, 2000, 0, true },
		{ true, 0, 0, true },    { true, 90000, 1500, true },
	};

	EACH_ROW (i, rows) {
		struct cursor c = follow(rows[i].resumes, rows[i].age_ms,
					 rows[i].delay_ms);

		assert_false(c.fresh);
		assert_int_equal(c.fresh_if_idle, !rows[i].resumes);
		assert_in_range(c.since_ms, SINCE_MS - 1, SINCE_MS);
		assert_int_equal(fetched_ms, rows[i].fetches ? c.since_ms : 0);
	}
}
