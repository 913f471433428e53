/* The round trip from this process to its most distant seed. A time limit that
 * waits for the network adds the round trips that it needs, so that a distant
 * machine is not taken for an absent one. Any thread. */
#ifndef IO_DISTANCE_H
#define IO_DISTANCE_H

#include <stdint.h>

/* Records a round trip that was measured here, or by the local daemon. */
void distance_note(int64_t rtt_ms);
/* Returns the time of so many round trips; 0 until one is known. */
int64_t distance_ms(int round_trips);

#endif
