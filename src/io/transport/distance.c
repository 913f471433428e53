#include "io/transport/distance.h"

#include "base/crypto.h"

#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>

/* Shorter round trips are ignored, because the fixed timeouts already allow for
 * them. */
#define NEAR_MS 10
/* Round trips are capped at this, because longer ones come from queuing, not
 * from distance. */
#define LONGEST_MS 2000
#define LOST_SYN_MS 1000
/* How many recent reply delays are kept for each seed. One request yields
 * two. */
#define REPLIES 4

/* The round-trip times of each seed. They are kept apart because a daemon may
 * talk only to a near seed for hours. Entries are claimed in order, and never
 * freed. */
static struct entry {
	_Atomic uint64_t key;
	_Atomic int64_t rtt_ms;
	/* Recent reply delays in milliseconds, plus 1 so that 0 marks an empty
	 * slot. */
	_Atomic int replies[REPLIES];
	_Atomic unsigned next;
} seeds[CONFIG_SEEDS_MAX];
static _Atomic int64_t reported_ms;

void distance_note(int64_t rtt_ms)
{
	reported_ms = rtt_ms;
}

static struct entry *find_or_add_seed_entry(const struct config_seed *seed)
{
	static struct entry ignored;
	uint64_t key;

	memcpy(&key, hash_of(seed->name, strlen(seed->name)).b, sizeof key);
	for (size_t i = 0; i < CONFIG_SEEDS_MAX; i++) {
		uint64_t old = 0;

		if (atomic_compare_exchange_strong(&seeds[i].key, &old, key) ||
		    old == key)
			return &seeds[i];
	}
	return &ignored;
}

void distance_note_seed(const struct config_seed *seed, int64_t rtt_ms)
{
	find_or_add_seed_entry(seed)->rtt_ms = rtt_ms;
}

void distance_note_reply(const struct config_seed *seed, int64_t unseen_ms)
{
	struct entry *e = find_or_add_seed_entry(seed);

	e->replies[e->next++ % REPLIES] = (int)MIN(unseen_ms, LONGEST_MS) + 1;
}

void distance_forget_replies(const struct config_seed *seed)
{
	struct entry *e = find_or_add_seed_entry(seed);

	for (size_t i = 0; i < REPLIES; i++)
		e->replies[i] = 0;
}

int64_t distance_unseen_ms(void)
{
	int least = 0;

	for (size_t i = 0; i < CONFIG_SEEDS_MAX && seeds[i].key != 0; i++)
		for (size_t k = 0; k < REPLIES; k++) {
			int reply = seeds[i].replies[k];

			if (reply != 0 && (least == 0 || reply < least))
				least = reply;
		}
	return MAX(least - 1, 0);
}

int64_t distance_ms(int round_trips)
{
	int64_t ms = distance_unseen_ms();

	ms = MAX(ms, reported_ms);
	for (size_t i = 0; i < CONFIG_SEEDS_MAX && seeds[i].key != 0; i++)
		ms = MAX(ms, seeds[i].rtt_ms);
	return ms < NEAR_MS ? 0 : round_trips * MIN(ms, LONGEST_MS);
}

int64_t distance_connect_ms(int round_trips)
{
	int64_t ms = distance_ms(round_trips);

	return ms > 0 ? ms + LOST_SYN_MS : 0;
}
