#include "peer/stdio/worker.h"

#include "test.h"

#define EXITED(status) ((status) << 8)

TEST(only_status_0_without_a_stop_is_a_success)
{
	static const struct {
		struct spawn_end end;
		const char *why;
	} rows[] = {
		{ { .status = EXITED(1) }, "ended with status 1" },
		{ { .status = EXITED(143) }, "ended with status 143" },
		{ { .status = 9 }, "was killed by signal 9" },
		{ { .stopped = true }, "was terminated by the stop" },
	};
	char text[WORKER_TEXT_MAX];

	assert_null(worker_failure_reason(&(struct spawn_end){ 0 }, text));
	EACH_ROW (i, rows)
		assert_string_equal(worker_failure_reason(&rows[i].end, text),
				    rows[i].why);
}
