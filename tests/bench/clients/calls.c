/* A program for calls.py, linked with one implementation of caller.h.
 *
 * usage: calls SETTING serve
 *        calls SETTING query COUNT PAUSE_MS   prints the median in nanoseconds
 *        calls SETTING publish COUNT          prints the total in nanoseconds
 */
#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "caller.h"
#include "timing.h"

enum { SIZE = 256, MAX_QUERIES = 10000, ATTEMPTS = 100, RETRY_MS = 100 };

static char data[SIZE];

static int64_t median_query(size_t count, int pause_ms)
{
	static int64_t times[MAX_QUERIES];

	/* The other program may still be starting. */
	for (int i = 0; i < ATTEMPTS && !caller_query(data, SIZE); i++)
		poll(NULL, 0, RETRY_MS);
	for (size_t i = 0; i < count; i++) {
		int64_t begin;

		poll(NULL, 0, pause_ms);
		snprintf(data, SIZE, "%zu", i);
		begin = now_ns();
		if (!caller_query(data, SIZE))
			errx(1, "query %zu got no answer, or a wrong one", i);
		times[i] = now_ns() - begin;
	}
	return median(times, count);
}

/* The numbers begin at the time in microseconds, so they rise between runs. */
static int64_t time_publishing(size_t count)
{
	int64_t begin = now_ns();

	for (size_t i = 0; i < count; i++)
		caller_publish((uint64_t)begin / 1000 + i, data, SIZE);
	return now_ns() - begin;
}

int main(int argc, char **argv)
{
	size_t count = argc > 3 ? strtoul(argv[3], NULL, 10) : 0;
	int pause_ms = argc > 4 ? (int)strtol(argv[4], NULL, 10) : 0;
	int64_t result;

	if (argc < 3 || count > MAX_QUERIES)
		errx(2, "usage: calls SETTING ACTION [COUNT [PAUSE_MS]]");
	memset(data, 'x', SIZE);
	caller_open(argv[1]);
	if (strcmp(argv[2], "serve") == 0)
		caller_serve();
	result = strcmp(argv[2], "query") == 0 ? median_query(count, pause_ms)
					       : time_publishing(count);
	return printf("%lld\n", (long long)result) < 0;
}
