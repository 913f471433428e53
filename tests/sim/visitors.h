/* Runs that join, publish and leave, as `echo x | peer --send` does. There may
 * be a million of them, so they have no core: a visitor links to one or two
 * peers, sends them its messages, waits until one of them has read all (a
 * Liveliness that is answered), and sends Bye.
 *
 * Each is a separate run with its own address. While present it has a seat: a
 * struct peer without a node, after those of the lasting peers. Afterwards it
 * takes eight bytes. */
#ifndef SIM_VISITORS_H
#define SIM_VISITORS_H

#include "base/rng.h"
#include "sim/queue.h"

#include <stdbool.h>

#define VISITOR_SEATS 1024
#define VISITOR_LINKS 2

struct visit {
	uint32_t first, count; /* of its messages */
};

struct seat {
	uint32_t visit;
	uint32_t conn[VISITOR_LINKS]; /* or NOBODY */
	int64_t look_ms; /* of the valid ITEM_VISIT; -1: the seat is free */
	unsigned tries;
};

struct visitors {
	struct rng rng;
	struct visit *v;
	uint32_t n;
	struct seat *seats;
	uint32_t empty[VISITOR_SEATS], empty_n;
	double next_ms;
	uint64_t unheard; /* gave up without a confirmation */
};

struct sim;

void visitors_init(struct sim *s);
void visitors_free(struct sim *s);
/* Starts the arrivals. */
void visitors_begin(struct sim *s);
/* Return the duration of all visits, and whether all have ended. */
int64_t visitors_ms(const struct sim *s);
bool visitors_over(const struct sim *s);
/* Returns whether that peer number is a seat. */
bool visitors_seat(const struct sim *s, uint32_t peer);
/* Returns the visit at that place, or NULL if there was none. */
const struct visit *visitors_at(const struct sim *s, uint32_t place);
/* Handle ITEM_VISIT, and the data that arrives on a seat's connection. */
void visitors_arrive(struct sim *s, const struct item *it);
void visitors_hear(struct sim *s, const struct item *it);
/* Returns how far the clock of the run with that number is ahead. With
 * visitors, a tenth of all clocks say 1970, and another tenth are a day
 * ahead. */
int64_t visitors_clock(const struct sim *s, uint32_t number);

#endif
