/* The round trip from this process to its most distant seed. A time limit that
 * waits for the network adds the round trips that it needs, so that a distant
 * machine is not taken for an absent one (docs/machines.md). Any thread. */
#ifndef IO_DISTANCE_H
#define IO_DISTANCE_H

#include "config/config.h"

#define DISTANCE_JOIN 25 /* round trips of a start behind NAT, at most */
/* For an acknowledgement: TCP's slow start, and a lost packet. */
#define DISTANCE_ACK 8

/* Records an estimate, such as that of the local daemon. */
void distance_note(int64_t rtt_ms);
/* Records the kernel's round trip to a seed; 0 if it is unreachable. */
void distance_note_seed(const struct config_seed *seed, int64_t rtt_ms);
/* Records sock_unseen_ms for a reply of that seed. */
void distance_note_reply(const struct config_seed *seed, int64_t unseen_ms);
/* Forgets the replies of a seed that no longer answers. */
void distance_forget_replies(const struct config_seed *seed);
/* Returns the round trip through a proxy that ends TCP, or 0. It is the least
 * of the recent replies of all seeds: a proxy delays all, and a stall only
 * some. */
int64_t distance_unseen_ms(void);
/* Returns the time of so many round trips; 0 in a LAN, or if none is known. */
int64_t distance_ms(int round_trips);
/* The same, plus the time until TCP repeats a lost attempt to connect. */
int64_t distance_connect_ms(int round_trips);

#endif
