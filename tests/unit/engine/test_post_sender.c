/* Which of a daemon's queues must yield to another. */
#include "engine/posts/sender.h"

#include "core/posts/post_window.h"
#include "test.h"

TEST(only_the_first_moving_backlog_has_no_rival)
{
	static struct post_queue q[3];
	static struct post_queues all = { .first = q };

	for (size_t i = 0; i < COUNT_OF(q); i++) {
		q[i].all = &all;
		q[i].next = i + 1 < COUNT_OF(q) ? &q[i + 1] : NULL;
		q[i].outcome = POST_ANSWERED;
		q[i].at.last.bytes = POST_WINDOW_FIRST;
	}
	assert_false(post_queue_must_yield(&q[0]));
	assert_true(post_queue_must_yield(&q[1]));
	q[0].outcome = POST_ABSENT;
	assert_false(post_queue_must_yield(&q[1]));
	assert_true(post_queue_must_yield(&q[2]));
	q[1].at.handled.bytes = 1;
	assert_false(post_queue_must_yield(&q[2]));
}
