/* Decides when a relayed member pings a tunnel, and when it gives the tunnel up
 * (R28). Pure; the sockets belong to engine/member/tunnels.c.
 *
 * A ping is due an interval after the last one. A link that crosses the same
 * line tests that line just as often, so it can vouch for the tunnel, which
 * then puts off its ping. Once no link answers, the tunnel pings at once. */
#ifndef CORE_TUNNEL_TIMER_H
#define CORE_TUNNEL_TIMER_H

#include "core/node.h"

struct tunnel_timer {
	struct config_liveness limits;
	/* Added to the timeout, because a distant seed answers later. */
	int64_t far_ms;
	/* When the member last pinged, and when it last heard the seed. */
	int64_t pinged_ms, heard_ms;
	/* The seed has sent nothing since the last ping. */
	bool awaits_answer;
	/* The seed has announced a call since the last ping. */
	bool is_called;
	/* When the next ping is due, and when the tunnel counts as dead. */
	int64_t ping_ms, dead_ms;
};

/* Returns the timer of a tunnel that the seed has just accepted. */
struct tunnel_timer tunnel_timer_start(const struct config_liveness *limits,
				       int64_t far_ms, int64_t now_ms);
void tunnel_timer_note_ping(struct tunnel_timer *t, int64_t now_ms);
/* Notes a frame of any kind from the seed. */
void tunnel_timer_note_frame(struct tunnel_timer *t, int64_t now_ms);
/* Notes a Ring. It may be the seed's check of a reported death, which a busy
 * seed repeats only if it hears a ping meanwhile (R14). So the next ping is not
 * put off. */
void tunnel_timer_note_call(struct tunnel_timer *t);
/* Puts off the next ping as far as this link vouches for the tunnel. Pass no
 * link that stays within the LAN. */
void tunnel_timer_note_link(struct tunnel_timer *t,
			    const struct neighbor *link);

#endif
