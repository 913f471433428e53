#include "io/transport/distance.h"

#include "base/crypto.h"

#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>

#define NEAR_MS 10     /* the fixed limits allow for shorter round trips */
#define LONGEST_MS 2000 /* more is a queue, not a distance */
#define LOST_SYN_MS 1000

/* One entry for each seed, because a daemon may talk only to a near one for
 * hours. Entries are taken in order, and never freed. */
static struct {
	_Atomic uint64_t key;
	_Atomic int64_t rtt_ms;
} seeds[CONFIG_SEEDS_MAX];
static _Atomic int64_t reported_ms;

void distance_note(int64_t rtt_ms)
{
	reported_ms = rtt_ms;
}

void distance_note_seed(const struct config_seed *seed, int64_t rtt_ms)
{
	uint64_t key;

	memcpy(&key, hash_of(seed->name, strlen(seed->name)).b, sizeof key);
	for (size_t i = 0; i < CONFIG_SEEDS_MAX; i++) {
		uint64_t old = 0;

		if (atomic_compare_exchange_strong(&seeds[i].key, &old, key) ||
		    old == key) {
			seeds[i].rtt_ms = rtt_ms;
			return;
		}
	}
}

int64_t distance_ms(int round_trips)
{
	int64_t ms = reported_ms;

	for (size_t i = 0; i < CONFIG_SEEDS_MAX && seeds[i].key != 0; i++)
		ms = MAX(ms, seeds[i].rtt_ms);
	return ms < NEAR_MS ? 0 : round_trips * MIN(ms, LONGEST_MS);
}

int64_t distance_connect_ms(int round_trips)
{
	int64_t ms = distance_ms(round_trips);

	return ms > 0 ? ms + LOST_SYN_MS : 0;
}
