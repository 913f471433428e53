/* Estimates the round-trip time from this process to its most distant seed.
 * Network timeouts add a multiple of it, so that a distant machine is not taken
 * for an absent one (docs/machines.md). Thread-safe. */
#ifndef IO_DISTANCE_H
#define IO_DISTANCE_H

#include "config/config.h"

/* The most round trips that a peer behind NAT needs to join the network. */
#define DISTANCE_JOIN 25
/* Round trips to allow for an acknowledgement, including TCP's slow start and a
 * lost packet. */
#define DISTANCE_ACK 8

/* Records a round-trip time from another source, such as the local daemon. */
void distance_note(int64_t rtt_ms);
/* Records the round-trip time that the kernel has measured to a seed. Pass 0 if
 * the seed is unreachable. */
void distance_note_seed(const struct config_seed *seed, int64_t rtt_ms);
/* Records the delay of a seed's reply that TCP's round-trip time does not
 * explain (see sock_unseen_ms). */
void distance_note_reply(const struct config_seed *seed, int64_t unseen_ms);
/* Discards the reply delays recorded for a seed that no longer answers. */
void distance_forget_replies(const struct config_seed *seed);
/* Returns the round-trip time through a proxy that terminates TCP, which the
 * kernel cannot measure, or 0. It is the smallest delay among the recent
 * replies of all seeds, because a proxy delays all replies, and a busy seed
 * only some. */
int64_t distance_unseen_ms(void);
/* Returns how long `round_trips` round trips take. Returns 0 in a LAN, or
 * before any measurement. */
int64_t distance_ms(int round_trips);
/* Returns distance_ms plus the time until TCP retransmits a lost SYN, or 0 if
 * distance_ms is 0. */
int64_t distance_connect_ms(int round_trips);

#endif
