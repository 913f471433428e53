#include "core/consumer/member_view.h"

#include "test.h"

#include <stdio.h>
#include <string.h>

static char events[100];
static bool full;

/* Writes "+1.7 " for the join of incarnation 7 at port 1. */
static bool record(void *ctx, const struct member_record *m)
{
	size_t n = strlen(events);

	(void)ctx;
	if (!full)
		snprintf(events + n, sizeof events - n, "%c%d.%d ",
			 m->state == MEMBER_LISTED ? '+' : '-', m->id.addr.port,
			 (int)m->id.incarnation);
	return !full;
}

static struct member_view view = { .emit = record };

static const struct member_record *member(uint16_t port, uint64_t incarnation,
					  enum member_state state)
{
	static struct member_record m = { .id.addr.family = ADDR_V4 };

	m.id.addr.port = port;
	m.id.incarnation = incarnation;
	m.state = state;
	return &m;
}

static void finish(const char *expected)
{
	char found[sizeof events];

	member_view_free(&view);
	memcpy(found, events, sizeof found);
	/* Clear it first, so that a failure leaves the next test clean. */
	events[0] = '\0';
	assert_string_equal(found, expected);
}

TEST(only_differences_are_emitted)
{
	for (uint16_t port = 1; port <= 3; port++)
		member_view_restore(&view, member(port, 7, MEMBER_LISTED));
	member_view_mark(&view, &member(1, 7, MEMBER_LISTED)->id);
	member_view_apply(&view, member(2, 8, MEMBER_LISTED));
	member_view_sweep(&view);
	member_view_apply(&view, member(1, 7, MEMBER_LISTED));
	member_view_apply(&view, member(2, 7, MEMBER_DEAD));
	member_view_apply(&view, member(4, 7, MEMBER_LEFT));
	finish("-2.7 +2.8 -3.7 ");
}

TEST(an_uncertain_member_gets_a_join_or_a_death)
{
	for (uint16_t port = 1; port <= 3; port++)
		member_view_restore(&view, member(port, 7, MEMBER_REPORTED));
	member_view_restore(&view, member(3, 7, MEMBER_DEAD));
	member_view_apply(&view, member(1, 7, MEMBER_LISTED));
	member_view_apply(&view, member(1, 7, MEMBER_LISTED));
	member_view_sweep(&view);
	finish("+1.7 -2.7 ");
}

TEST(refused_events_are_emitted_with_the_next_list)
{
	member_view_apply(&view, member(1, 7, MEMBER_LISTED));
	for (int round = 0; round < 2; round++) {
		full = round == 0;
		member_view_unmark(&view);
		member_view_sweep(&view);
		member_view_apply(&view, member(2, 7, MEMBER_LISTED));
	}
	finish("+1.7 -1.7 +2.7 ");
}
