/* A publisher or subscriber for library.py, linked with one transport.
 *
 * usage: client TOPIC SIZE SETTING...   (an empty TOPIC only publishes)
 *
 * Reads lines of "COMMAND COUNT WIDTH" and answers each with a number:
 *   probe   sends a probe to WIDTH topics; a subscriber answers its first one
 *   burst   sends COUNT messages to each of WIDTH topics; a subscriber answers
 *           with its total when it has them all
 *   trips   COUNT times sends WIDTH messages and waits for the echo of the
 *           last; answers with the median in nanoseconds
 *   steps   COUNT times sends a message and waits for its acknowledgement;
 *           answers with the total in nanoseconds
 *   flush   waits for acknowledgements
 * Exits with status 1 if a message is repeated, damaged or misrouted.
 */
#include <err.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "timing.h"
#include "transport.h"

enum { MAX_SIZE = 65536, MAX_TOPICS = 100, MAX_TRIPS = 1000 };
enum { MAX_BURST = 1 << 17 };
enum kind { PROBE, DATA, FILLER, PING, ECHO };

struct header {
	uint32_t kind, topic, burst, index, count;
};

static unsigned char pattern[MAX_SIZE], outgoing[MAX_SIZE];
static char topics[MAX_TOPICS][8];
static size_t message_size;
static uint32_t own_topic;
static sem_t echoed;

static void answer(int64_t number)
{
	if (printf("%lld\n", (long long)number) < 0 || fflush(stdout) != 0)
		err(1, "stdout");
}

static void publish(const char *topic, struct header header)
{
	memcpy(outgoing, &header, sizeof header);
	transport_send(topic, outgoing, message_size);
}

static void count_message(const struct header *header)
{
	static unsigned char seen[MAX_BURST];
	static uint32_t burst, received;
	static int64_t total;

	if (header->topic != own_topic || header->burst != burst ||
	    header->index >= MAX_BURST || seen[header->index]++)
		errx(1, "message %u is repeated or misrouted", header->index);
	total++;
	if (++received < header->count)
		return;
	memset(seen, 0, received);
	received = 0;
	burst++;
	answer(total);
}

static void receive(const void *data, size_t size)
{
	static int probes;
	struct header header;

	if (size != message_size ||
	    memcmp((const char *)data + sizeof header, pattern + sizeof header,
		   size - sizeof header) != 0)
		errx(1, "a message is damaged");
	memcpy(&header, data, sizeof header);
	if (header.kind == DATA)
		count_message(&header);
	else if (header.kind == PING)
		publish("echo", (struct header){ .kind = ECHO });
	else if (header.kind == ECHO)
		sem_post(&echoed);
	else if (header.kind == PROBE && probes++ == 0)
		answer(0);
}

static void send_burst(enum kind kind, uint32_t count, uint32_t width)
{
	static uint32_t burst;

	for (uint32_t i = 0; i < count; i++)
		for (uint32_t t = 0; t < width; t++)
			publish(topics[t],
				(struct header){ kind, t, burst, i, count });
	burst += kind == DATA;
	transport_end_burst();
}

static int64_t median_trip(uint32_t count, uint32_t width)
{
	int64_t times[MAX_TRIPS] = { 0 };

	for (uint32_t i = 0; i < count; i++) {
		int64_t begin = now_ns();

		for (uint32_t n = 1; n < width; n++)
			publish(topics[0], (struct header){ .kind = FILLER });
		publish(topics[0], (struct header){ .kind = PING });
		sem_wait(&echoed);
		times[i] = now_ns() - begin;
	}
	return median(times, count);
}

static int64_t time_steps(uint32_t count)
{
	int64_t begin = now_ns();

	for (uint32_t i = 0; i < count; i++) {
		publish(topics[0], (struct header){ .kind = FILLER });
		transport_flush();
	}
	return now_ns() - begin;
}

static int64_t execute(char *line)
{
	char *rest = line + strcspn(line, " ");
	uint32_t count = (uint32_t)strtoul(rest, &rest, 10);
	uint32_t width = (uint32_t)strtoul(rest, NULL, 10);

	if (count > MAX_BURST || width > MAX_TOPICS)
		errx(2, "too large: %s", line);
	if (strncmp(line, "trips", 5) == 0 && count <= MAX_TRIPS)
		return median_trip(count, width);
	if (strncmp(line, "steps", 5) == 0)
		return time_steps(count);
	if (strncmp(line, "probe", 5) == 0)
		send_burst(PROBE, 1, width);
	else if (strncmp(line, "burst", 5) == 0)
		send_burst(DATA, count, width);
	else if (strncmp(line, "flush", 5) == 0)
		transport_flush();
	else
		errx(2, "invalid command: %s", line);
	return 0;
}

int main(int argc, char **argv)
{
	char line[64];
	uint32_t noise = 1;

	message_size = argc > 3 ? strtoul(argv[2], NULL, 10) : 0;
	if (message_size < sizeof(struct header) || message_size > MAX_SIZE)
		errx(2, "usage: client TOPIC SIZE SETTING...");
	own_topic = (uint32_t)strtoul(argv[1], NULL, 10);
	for (size_t i = 0; i < message_size; i++) {
		noise = noise * 1664525 + 1013904223;
		pattern[i] = outgoing[i] = (unsigned char)(noise >> 24);
	}
	for (int i = 0; i < MAX_TOPICS; i++)
		snprintf(topics[i], sizeof *topics, "%d", i);
	sem_init(&echoed, 0, 0);
	transport_open(argv + 3, *argv[1] ? argv[1] : NULL, receive);
	answer(0);
	while (fgets(line, sizeof line, stdin))
		answer(execute(line));
	return 0;
}
