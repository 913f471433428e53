/* The journal's thread, with a real hub and file. The clock stands still, so no
 * timer commits anything. */
#include "engine/member/journal.h"

#include "test.h"

#include "engine/member/hub/hub.h"
#include "engine/member/publisher.h"

#include <unistd.h>

int64_t __real_clock_ms(void);
int64_t __wrap_clock_ms(void);

static int64_t frozen_ms; /* in the future, so that no wait times out */
static struct config config;
static struct member me;

int64_t __wrap_clock_ms(void)
{
	return frozen_ms;
}

static int set_up(void **state)
{
	struct node_options o = {
		.config = &config,
		.self = { 7, { .family = ADDR_V4, .port = 4000 } },
		.journaled = true
	};
	struct buf why = { 0 };

	(void)state;
	frozen_ms = __real_clock_ms() + 60000;
	config_init(&config);
	strcpy(config.peer.state_dir, "/tmp/test_journal.XXXXXX");
	assert_non_null(mkdtemp(config.peer.state_dir));
	me.config = &config;
	mutex_init(&me.publish_mu);
	history_init(&me.history);
	assert_int_equal(hub_new(&me.hub, &me, &o), ERR_OK);
	assert_int_equal(journal_open(&me, &why), ERR_OK);
	return 0;
}

static int tear_down(void **state)
{
	const char *const suffixes[] = { "", "-wal", "-shm", "-blocks" };
	char path[CONFIG_TEXT_MAX + 32];

	(void)state;
	journal_close(&me);
	hub_free(me.hub);
	history_free(&me.history);
	mutex_destroy(&me.publish_mu);
	EACH_ROW (i, suffixes) {
		snprintf(path, sizeof path, "%s/messages.db%s",
			 config.peer.state_dir, suffixes[i]);
		unlink(path);
	}
	return rmdir(config.peer.state_dir);
}

/* Returns the seq up to which the run is committed without a hole. */
static uint64_t publish(bool defers)
{
	struct proxy proxy = { .defers = defers };
	struct line line = { .text = "x", .bytes = 1 };
	struct range said;

	assert_int_equal(publisher_send_for(&me, &proxy, &line, 1, &said),
			 ERR_OK);
	return journal_state(me.journal).committed;
}

TEST_WITH(deferred_messages_are_committed_before_a_later_one, set_up, tear_down)
{
	assert_int_equal(publish(false), 1);
	assert_int_equal(publish(false), 2); /* the first upkeep is over */
	assert_int_equal(publish(true), 2);
	assert_int_equal(publish(true), 2);
	assert_int_equal(publish(false), 5);
	assert_int_equal(publish(true), 5);
	assert_int_equal(publish(false), 7);
}
