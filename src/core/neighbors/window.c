#include "core/neighbors/window.h"

#include <sys/param.h>

/* The window holds at most this much transfer time. Otherwise a round trip that
 * was measured under load would allow a long queue. */
#define SPAN_MAX_MS 1500
/* A measured window stays valid for this long, plus twice the transfer time
 * that it holds. */
#define VALID_MS 1000

void line_window_note(struct line_window *w, uint32_t amount, int64_t rtt_ms,
		      int64_t asked_ms, int64_t now_ms)
{
	/* Allow 2.5 round trips, because TCP needs a second one while its own
	 * window grows. */
	int64_t span_ms = MIN(5 * MAX(rtt_ms, 0) / 2, SPAN_MAX_MS);
	int64_t took_ms = MAX(now_ms - asked_ms, MAX(rtt_ms, 1));
	int64_t size = MIN(amount * span_ms / took_ms, UINT32_MAX);

	/* A prompt answer to a small request says nothing about the bandwidth,
	 * so it must not shrink the window. */
	if (took_ms < span_ms && now_ms < w->until_ms) {
		if (size < w->size / 2)
			return;
		size = MAX(size, w->size);
	}
	w->size = (uint32_t)size;
	w->until_ms = now_ms + VALID_MS + 2 * span_ms;
}

uint32_t line_window_size(const struct line_window *w, int64_t now_ms,
			  uint32_t least, uint32_t most)
{
	return now_ms < w->until_ms ? MAX(MIN(w->size, most), least) : least;
}
