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
/* Restarts the first publisher, or publishes an alarm, if that is due. */
void shops_tick(struct sim *s);

#endif
