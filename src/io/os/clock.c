#include "io/os/clock.h"

#include <limits.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

static int64_t read_us(clockid_t id)
{
	struct timespec t = { 0 };

	clock_gettime(id, &t);
	return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

/* Counts a suspend, too, so that ages from other hosts can be compared. */
int64_t clock_ms(void)
{
	return read_us(CLOCK_BOOTTIME) / 1000;
}

int64_t clock_us(void)
{
	return read_us(CLOCK_BOOTTIME);
}

struct timespec clock_monotonic_at(int64_t then_ms)
{
	int64_t now_us = clock_us();
	int64_t us = read_us(CLOCK_MONOTONIC) + 1 - now_us;
	int64_t s = then_ms / 1000 + us / 1000000 - 1;

	us = then_ms % 1000 * 1000 + us % 1000000 + 1000000;
	if (then_ms <= now_us / 1000)
		return (struct timespec){ 0 };
	return (struct timespec){ (time_t)(s + us / 1000000),
				  (long)(us % 1000000 * 1000) };
}

int clock_left(int64_t then_ms)
{
	int64_t now = clock_ms();

	if (then_ms <= now)
		return 0;
	return then_ms - now < INT_MAX ? (int)(then_ms - now) : INT_MAX;
}

int clock_sooner(int a, int b)
{
	if (a < 0 || b < 0)
		return a > b ? a : b;
	return a < b ? a : b;
}

int64_t clock_next_check(int64_t began_ms)
{
	int64_t now_ms = clock_ms();

	return now_ms + MIN(MAX((now_ms - began_ms) / 8, 5), 100);
}

int64_t clock_wall_ms(void)
{
	return read_us(CLOCK_REALTIME) / 1000;
}

/* gmtime_r takes a lock of libc's; a thread asks it once a second only. */
static const char *second_text(time_t second)
{
	static _Thread_local time_t cached;
	static _Thread_local char text[CLOCK_TEXT_MAX];
	struct tm tm = { 0 };

	if (cached == second && text[0] != '\0')
		return text;
	if (gmtime_r(&second, &tm) == NULL ||
	    strftime(text, sizeof text - 6, "%Y-%m-%dT%H:%M:%S", &tm) == 0)
		memcpy(text, "-", 2);
	cached = second;
	return text;
}

void clock_format(int64_t wall_ms, char out[CLOCK_TEXT_MAX])
{
	int64_t second = wall_ms / 1000, ms = wall_ms % 1000;
	const char *text;
	size_t n;

	if (ms < 0) {
		ms += 1000;
		second--;
	}
	text = second_text((time_t)second);
	n = strnlen(text, CLOCK_TEXT_MAX - sizeof ".000Z");
	memcpy(out, text, n);
	out[n++] = '.';
	for (int64_t unit = 100; unit > 0; unit /= 10)
		out[n++] = (char)('0' + ms / unit % 10);
	out[n++] = 'Z';
	out[n] = '\0';
}
