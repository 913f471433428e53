/* The connections that a relayed member keeps to its seeds, and the calls that
 * arrive over them (R28). Each line has a thread. */
#ifndef MEMBER_RELAY_LINES_H
#define MEMBER_RELAY_LINES_H

#include "member/member.h"

/* Passes EV_LINE to the node. It is called without a lock. */
typedef void on_line(struct hub *h, const struct ev_line *news);

enum err MUST_CHECK relay_lines_start(struct relay_lines **out,
				      struct member *me, on_line *tell);
/* Keeps a line to each configured seed if the address is relayed, and ends all
 * other lines. Never blocks. */
void relay_lines_update(struct relay_lines *r, const struct identity *self);
/* Replaces all lines, so that none sits out its backoff. Never blocks. */
void relay_lines_restart(struct relay_lines *r, const struct identity *self);
/* Waits for the first attempt to open a line to that seed, so that the seed can
 * verify a Register. */
void relay_lines_await(struct relay_lines *r, const struct config_seed *seed);
/* Returns the number of open lines. From here on, r may be NULL. */
size_t relay_lines_open(const struct relay_lines *r);
/* Copies the members that a seed sees behind the same router, which may include
 * this one. Returns how many. */
size_t relay_lines_lan(struct relay_lines *r, struct addr out[LAN_MAX]);
void relay_lines_stop(struct relay_lines *r);
/* Waits for the threads, after relay_lines_stop. */
void relay_lines_join(struct relay_lines *r);
void relay_lines_free(struct relay_lines *r);

#endif
