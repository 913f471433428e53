/* The client for values.py and wire_bytes.py, linked with one store.
 *
 * usage: client COMMAND COUNT SIZE SETTING FOLLOWER_SETTING
 *   puts    writes COUNT values, one after the other; prints the total time
 *   gets    reads COUNT values, one after the other; prints the total time
 *   paced   writes one key COUNT times, 1,000 a second; prints the total time
 *   lists   lists the ten keys below bulk.77 COUNT times, or for a second;
 *           prints the mean time
 *   follow  COUNT times writes a value and waits until a follower has it;
 *           prints the median time from the start of the put
 * Times are in nanoseconds. Exits with status 1 if a value is wrong.
 */
#include <err.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "store.h"
#include "timing.h"

enum { MAX_SIZE = 65536, KEYS = 100, LISTED = 10 };
enum { PACE_NS = 1000000, LISTS_NS = 1000000000 };

static unsigned char pattern[MAX_SIZE];
static char keys[KEYS][16], followed_key[32];
static size_t value_size;
static sem_t taken;
/* The last value that was read or followed; valid once `taken` is posted. */
static uint32_t taken_number;
static int64_t taken_ns;
static uint32_t listed;

/* Writes the pattern, with the number in its first bytes. */
static void put(const char *key, uint32_t number)
{
	static unsigned char data[MAX_SIZE];

	memcpy(data, pattern, value_size);
	memcpy(data, &number, sizeof number);
	store_put(key, data, value_size);
}

static void take(const void *data, size_t size)
{
	size_t head = sizeof taken_number;

	taken_ns = now_ns();
	if (size != value_size ||
	    memcmp((const char *)data + head, pattern + head, size - head) != 0)
		errx(1, "a value is damaged");
	memcpy(&taken_number, data, head);
	sem_post(&taken);
}

static void expect(uint32_t number)
{
	sem_wait(&taken);
	if (taken_number != number)
		errx(1, "got value %u instead of %u", taken_number, number);
}

static int64_t time_puts(uint32_t count)
{
	int64_t begin = now_ns();

	for (uint32_t i = 0; i < count; i++)
		put(keys[i % KEYS], i % KEYS);
	return now_ns() - begin;
}

static int64_t time_gets(uint32_t count)
{
	int64_t begin = now_ns();

	for (uint32_t i = 0; i < count; i++) {
		store_get(keys[i % KEYS], take);
		expect(i % KEYS);
	}
	return now_ns() - begin;
}

static int64_t time_paced(uint32_t count)
{
	int64_t begin = now_ns();

	for (uint32_t i = 0; i < count; i++) {
		int64_t early_ns = begin + (int64_t)i * PACE_NS - now_ns();

		if (early_ns > 0)
			nanosleep(&(struct timespec){ .tv_nsec = early_ns },
				  NULL);
		put(keys[0], i);
	}
	return now_ns() - begin;
}

static void count_listed(const void *data, size_t size)
{
	(void)data;
	if (size != value_size)
		errx(1, "a value is damaged");
	listed++;
}

static int64_t time_lists(uint32_t count)
{
	int64_t begin = now_ns(), spent;
	uint32_t done = 0;

	do {
		listed = 0;
		store_list("bulk.77", count_listed);
		if (listed != LISTED)
			errx(1, "a list has %u values", listed);
		spent = now_ns() - begin;
	} while (++done < count && spent < LISTS_NS);
	return spent / done;
}

static void *follow(void *setting)
{
	store_follow(setting, followed_key, take);
	return NULL;
}

/* Returns the median. Value 0 only shows that the follower is ready. */
static int64_t time_follower(uint32_t count, char *setting)
{
	int64_t *times = calloc(count, sizeof *times), result;
	pthread_t thread;

	snprintf(followed_key, sizeof followed_key, "followed.%d", getpid());
	put(followed_key, 0);
	if (!times || pthread_create(&thread, NULL, follow, setting) != 0)
		errx(1, "cannot start the follower");
	expect(0);
	for (uint32_t i = 0; i < count; i++) {
		int64_t begin = now_ns();

		put(followed_key, i + 1);
		expect(i + 1);
		times[i] = taken_ns - begin;
	}
	result = median(times, count);
	free(times);
	return result;
}

static int64_t execute(const char *command, uint32_t count, char *follower)
{
	if (strcmp(command, "paced") == 0)
		return time_paced(count);
	time_puts(KEYS); /* to warm up, and so that every key has a value */
	if (strcmp(command, "lists") == 0)
		return time_lists(count);
	if (strcmp(command, "puts") == 0)
		return time_puts(count);
	if (strcmp(command, "gets") == 0)
		return time_gets(count);
	if (strcmp(command, "follow") == 0)
		return time_follower(count, follower);
	errx(2, "invalid command: %s", command);
}

int main(int argc, char **argv)
{
	uint32_t count = argc == 6 ? (uint32_t)strtoul(argv[2], NULL, 10) : 0;
	uint32_t noise = 1;

	value_size = count > 0 ? strtoul(argv[3], NULL, 10) : 0;
	if (value_size < sizeof taken_number || value_size > MAX_SIZE)
		errx(2, "usage: client COMMAND COUNT SIZE SETTING SETTING");
	for (size_t i = 0; i < value_size; i++) {
		noise = noise * 1664525 + 1013904223;
		pattern[i] = (unsigned char)(noise >> 24);
	}
	for (int i = 0; i < KEYS; i++)
		snprintf(keys[i], sizeof *keys, "key.%d", i);
	sem_init(&taken, 0, 0);
	store_open(argv[4]);
	printf("%lld\n", (long long)execute(argv[1], count, argv[5]));
	return 0;
}
