/* The amount of a bulk transfer that may be in flight on a link (R30): as much
 * as the link has just delivered in 2.5 of its shortest round trips. The window
 * thus grows while latency limits the transfer, and not bandwidth or CPU. The
 * caller chooses the unit. Pure. */
#ifndef CORE_NEIGHBORS_WINDOW_H
#define CORE_NEIGHBORS_WINDOW_H

#include <stdint.h>

/* The measured flow-control window of one link. Zero-initialize it. */
struct line_window {
	uint32_t size;
	int64_t until_ms; /* when the measured `size` expires */
};

/* Notes that `amount` was delivered between a request at asked_ms and its
 * answer. rtt_ms is the shortest round trip, or negative if it is unknown. */
void line_window_note(struct line_window *w, uint32_t amount, int64_t rtt_ms,
		      int64_t asked_ms, int64_t now_ms);
/* Returns the window, clamped to least .. most. Returns `least` if the
 * measurement has expired, or if `least` exceeds `most`. */
uint32_t line_window_size(const struct line_window *w, int64_t now_ms,
			  uint32_t least, uint32_t most);

#endif
