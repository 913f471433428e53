/* Estimates from a link's pings whether this machine's uplink is full (R30). A
 * full uplink delays the pings of all links; a slow neighbor only its own.
 * Pure.
 */
#ifndef CORE_NEIGHBORS_UPLINK_H
#define CORE_NEIGHBORS_UPLINK_H

#include <stdbool.h>
#include <stdint.h>

struct uplink {
	int64_t least_ms;   /* the shortest round trip, or -1 */
	bool calibrated;    /* least_ms was not only measured under load */
	int64_t delayed_ms; /* when the last ping that failed the probe left */
	int64_t idle_ms; /* when the last ping that passed the idle test left */
	int64_t busy_ms; /* the idle test pauses until then */
};

/* Lowers the shortest round trip. Ignores a negative one. */
void uplink_note_rtt(struct uplink *u, int64_t rtt_ms);
/* Judges the reply to a ping, for the probe and for the idle test. */
void uplink_on_reply(struct uplink *u, int64_t sent_ms, int64_t now_ms);
/* Tells whether that many pings in a row since that time were prompt. If not,
 * *next_ms is when the ping that follows the one of sent_ms is due. */
bool uplink_is_idle(const struct uplink *u, int64_t since_ms, int pings,
		    int64_t sent_ms, int64_t *next_ms);

#endif
