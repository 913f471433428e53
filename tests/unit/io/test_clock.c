#include "io/os/clock.h"

#include "test.h"

#include <time.h>

TEST(both_clocks_go)
{
	int64_t begun = clock_ms();
	time_t before = time(NULL);
	int64_t wall_ms;

	nanosleep(&(struct timespec){ 0, 20000000 }, NULL);
	wall_ms = clock_wall_ms();
	assert_true(clock_ms() - begun >= 19);
	/* time() may be a little behind. */
	assert_in_range(wall_ms / 1000, before, time(NULL) + 1);
}

static int64_t microseconds(struct timespec t)
{
	assert_in_range(t.tv_nsec, 0, 999999999);
	return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

/* With suspended_us >= 0 the clocks stand still, so far apart. */
#define MONOTONIC_US 7654321
static int64_t suspended_us = -1;

int __real_clock_gettime(clockid_t id, struct timespec *t);
int __wrap_clock_gettime(clockid_t id, struct timespec *t);
int __wrap_clock_gettime(clockid_t id, struct timespec *t)
{
	int64_t us = MONOTONIC_US + (id == CLOCK_BOOTTIME ? suspended_us : 0);

	*t = (struct timespec){ us / 1000000, us % 1000000 * 1000 };
	return suspended_us >= 0 ? 0 : __real_clock_gettime(id, t);
}

TEST(monotonic_deadline_omits_suspended_time_and_is_never_early)
{
	static const int64_t cases[] = { 0, 1, 999999, 1000001, 86400500000 };

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		int64_t now_ms = (MONOTONIC_US + cases[i]) / 1000;

		suspended_us = cases[i];
		assert_int_equal(clock_ms(), now_ms);
		for (int64_t ms = now_ms + 1; ms < now_ms + 2000; ms++)
			assert_int_equal(microseconds(clock_monotonic_at(ms)),
					 ms * 1000 - suspended_us + 1);
		assert_int_equal(microseconds(clock_monotonic_at(now_ms)), 0);
		assert_int_equal(microseconds(clock_monotonic_at(INT64_MIN)),
				 0);
		assert_true(clock_monotonic_at(INT64_MAX).tv_sec > INT32_MAX);
	}
	suspended_us = -1;
}

TEST(an_older_wait_checks_less_often)
{
	static const struct {
		int64_t age_ms, pause_ms;
	} cases[] = { { 0, 5 }, { 400, 50 }, { 60000, 100 } };

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		int64_t now_ms = clock_ms();
		int64_t ms =
			clock_next_check(now_ms - cases[i].age_ms) - now_ms;

		assert_in_range(ms, cases[i].pause_ms,
				cases[i].pause_ms + 2 * (clock_ms() - now_ms));
	}
}

TEST(writes_times_in_utc)
{
	static const struct {
		int64_t ms;
		const char *text;
	} cases[] = {
		{ 0, "1970-01-01T00:00:00.000Z" },
		{ 1, "1970-01-01T00:00:00.001Z" },
		{ -1, "1969-12-31T23:59:59.999Z" },
		{ -1000, "1969-12-31T23:59:59.000Z" },
		{ 951782400000, "2000-02-29T00:00:00.000Z" },
		{ 951782400999, "2000-02-29T00:00:00.999Z" },
		{ 951782401000, "2000-02-29T00:00:01.000Z" },
		{ 2147483648000, "2038-01-19T03:14:08.000Z" },
		{ 4102444799999, "2099-12-31T23:59:59.999Z" },
	};
	char text[CLOCK_TEXT_MAX];

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		clock_format(cases[i].ms, text);
		assert_string_equal(text, cases[i].text);
	}
}

TEST(survives_times_beyond_any_calendar)
{
	static const int64_t cases[] = { INT64_MAX, INT64_MIN, INT64_MAX / 2,
					 253402300800000 };
	char text[CLOCK_TEXT_MAX];

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		clock_format(cases[i], text);
		assert_true(strlen(text) < CLOCK_TEXT_MAX);
		assert_int_equal(text[strlen(text) - 1], 'Z');
	}
}
