/* Acknowledgement: this peer's own messages are kept and sent again until a
 * neighbor has them (R23). */
#ifndef CORE_GOSSIP_ACKNOWLEDGEMENT_H
#define CORE_GOSSIP_ACKNOWLEDGEMENT_H

#include "core/gossip/state.h"

/* --- sync.c: waiting for acknowledgements --------------------------------- */

/* Records that own messages were queued on these links. */
void sync_queued(struct step *s, link_set to, const struct slice *v);
void sync_begin(struct step *s);
/* Emits EF_SYNCED if all messages are acknowledged. Otherwise it pings a
 * neighbor, or sends them again. */
void sync_pump(struct step *s);
/* Records which messages the reply to a new Liveliness will acknowledge. */
void sync_pinged(struct step *s, uint8_t slot);
/* Handles the reply to that Liveliness. */
void sync_answered(struct step *s, uint8_t slot);
/* Counts own messages in a neighbor's Have as acknowledged. */
void sync_on_have(struct step *s, uint8_t slot,
		  const struct range_list *ranges);
void sync_set_single(struct step *s, bool single);
void sync_tick(struct step *s);

/* --- resend_queue.c: unacknowledged messages of earlier runs (R23) -------- */

/* Call it after adding messages to one of this peer's runs. */
void resend_queue_watch(struct step *s, struct origin *r);
void resend_queue_forget(struct step *s, struct origin *r);
/* A neighbor has the run's messages up to that seq. */
void resend_queue_release(struct step *s, struct origin *r, uint64_t seq);
/* Decides whether own messages that the journal has lost are acknowledged or
 * queued. Call it before storing them; slot is LINK_NONE for a client's copy.
 */
void resend_queue_recover(struct step *s, struct origin *r,
			  const struct slice *v, uint8_t slot);
void resend_queue_pump(struct step *s);
void resend_queue_tick(struct step *s);
void resend_queue_answered(struct step *s, uint8_t slot);

/* --- outage.c: own messages while no seed can be reached (R23) ------------ */

void outage_start(struct step *s, bool knows_direct);
void outage_on_seed(struct step *s, const struct ev_seed *ev,
		    bool knows_direct);
void outage_link_up(struct step *s, uint8_t slot);
void outage_on_view(struct step *s, uint8_t slot, const struct msg_view *m);
/* A neighbor is fetching old messages, so a push would duplicate them. */
void outage_note_progress(struct step *s);
void outage_tick(struct step *s);
/* Sets `holds` and `barred` of the resend queue; sync_pump calls it. */
void outage_update(struct step *s);
/* Returns the links that should get the queued messages without a push. */
link_set outage_fetchers(const struct step *s);

/* --- handover.c: announcing a backlog to one neighbor outside (R23) ------- */

/* Notes the backlog: own queued messages, and others' that came since then. */
void handover_begin(struct step *s, int64_t since_ms);
/* Call it before the store is announced to the link. */
void handover_link_up(struct step *s, uint8_t slot, link_set outside);
void handover_forget_link(struct step *s, uint8_t slot);
void handover_on_have(struct step *s, uint8_t slot,
		      const struct range_list *ranges);
/* Tells a waiting link if the carrier is lost or slow. Call it before a Look.
 */
void handover_replace_carrier(struct step *s, link_set outside);
void handover_tick(struct step *s);
int64_t handover_deadline(const struct step *s);

#endif
