/* Tells whether a transfer is slow because of this machine's line, or because
 * of the neighbor (R25). A transfer that fills the line delays the pings of the
 * other links, and a second one would only slow it down. Pure. */
#ifndef CORE_VALUES_LINE_H
#define CORE_VALUES_LINE_H

#include "core/values/value_link.h"

/* Takes a link's first round trip, when its first Sums arrive. */
void line_begin(struct step *s, uint8_t slot);
/* Takes the round trip of the ping that was just answered. */
void line_on_reply(struct step *s, uint8_t slot);
/* Pings a link that waits for another one's transfer. Returns whether that many
 * pings in a row since that time were not delayed. */
bool line_is_idle(struct step *s, uint8_t slot, int64_t since_ms, int pings);

#endif
