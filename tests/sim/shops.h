/* The scenario of --slow MBITS:shops: servers publish, and every relayed peer
 * has a slow line. A server takes only 8 of them, so the others form chains.
 * With MBITS:source, only the paths from the last server to them are slow. */
#ifndef SIM_SHOPS_H
#define SIM_SHOPS_H

#include <stdbool.h>
#include <stdint.h>

struct sim;

bool has_shops(const struct sim *s);
bool has_slow_source(const struct sim *s);
bool is_shop(const struct sim *s, uint32_t peer);
/* Takes shops offline, and delays the stream until their links are down. */
void shops_begin(struct sim *s);
/* Call it every millisecond. It restarts the first publisher, publishes an
 * alarm, or notes what fast neighbors offer, if that is due. */
void shops_tick(struct sim *s);
/* Call it when the peer reports the message as lost. With MBITS:source, the run
 * fails if there was time to fetch the message from a fast neighbor (R10).
 * Time behind an earlier message that only the slow server holds is left out.
 * Without such a neighbor, the stores can evict faster than a shop fetches. */
void shops_check_loss(struct sim *s, uint32_t peer, uint32_t number);

#endif
