#include "io/transport/distance.h"

#include "io/os/clock.h"

#include <stdatomic.h>

#define KEPT_MS 180000 /* then a shorter round trip replaces a longer one */

static _Atomic int64_t longest_ms, kept_until_ms;

void distance_note(int64_t rtt_ms)
{
	if (rtt_ms < longest_ms && clock_ms() < kept_until_ms)
		return;
	longest_ms = rtt_ms;
	kept_until_ms = clock_ms() + KEPT_MS;
}

int64_t distance_ms(int round_trips)
{
	return round_trips * longest_ms;
}
