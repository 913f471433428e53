/* Acknowledgement: this peer's own messages are kept and sent again until a
 * neighbor has them (R23).
 *
 * A neighbor acknowledges messages by announcing them, or by answering a ping
 * that was queued behind them. If the answer is late, another neighbor gets
 * them. sync.c does this for the current run, when EV_SYNC asks for it.
 * resend_queue.c does it for earlier runs that the journal has restored, and
 * for the backlog of an outage. While the journal fails, backup.c also finds
 * out whether a neighbor has the messages on disk.
 *
 * When no seed is reachable, the neighbors may be cut off too. A daemon with a
 * journal then moves from OUTAGE_NONE to OUTAGE_CUT_OFF, and keeps its messages
 * queued for a neighbor "outside", which was not cut off with it. Renewed
 * contact leads to OUTAGE_ENDING. That lasts until the backlog is acknowledged,
 * or until two minutes have passed without a link outside. */
#ifndef CORE_GOSSIP_ACKNOWLEDGEMENT_H
#define CORE_GOSSIP_ACKNOWLEDGEMENT_H

#include "core/gossip/state.h"

/* --- sync.c: waiting for acknowledgements --------------------------------- */

/* Records that messages which this peer published were queued on the links
 * `to`. */
void sync_queued(struct step *s, link_set to, const struct slice *v);
void sync_begin(struct step *s);
/* Advances a wait for acknowledgements: emits EF_SYNCED once they are complete,
 * and otherwise pings a neighbor or resends the messages. */
void sync_pump(struct step *s);
/* Records which messages the reply to a new Liveliness will acknowledge. */
void sync_pinged(struct step *s, uint8_t slot);
/* Handles a ping's reply, which acknowledges the messages queued before the
 * ping. */
void sync_answered(struct step *s, uint8_t slot);
/* Counts this peer's messages as acknowledged if the neighbor announces
 * them. */
void sync_on_have(struct step *s, uint8_t slot,
		  const struct range_list *ranges);
void sync_set_single(struct step *s, bool single);
void sync_tick(struct step *s);

/* --- resend_queue.c: unacknowledged messages of earlier runs (R23) -------- */

/* Adds the run to the resend queue if it is this daemon's and has
 * unacknowledged messages. Call it after storing messages. */
void resend_queue_watch(struct step *s, struct origin *r);
void resend_queue_remove_run(struct step *s, struct origin *r);
/* Marks the run's messages up to `seq` as acknowledged. */
void resend_queue_acknowledge(struct step *s, struct origin *r, uint64_t seq);
/* Handles this daemon's own messages when they come back after the journal has
 * lost them: they count as acknowledged, or are queued again. Call it before
 * storing them. `slot` is LINK_NONE if a local client has supplied them. */
void resend_queue_recover(struct step *s, struct origin *r,
			  const struct slice *v, uint8_t slot);
void resend_queue_pump(struct step *s);
void resend_queue_tick(struct step *s);
void resend_queue_answered(struct step *s, uint8_t slot);

/* --- backup.c: a neighbor's journal in place of a failing one (R23) ------- */

void backup_set_journal_fails(struct step *s, bool fails);
/* Updates the tasks, and polls the neighbors if that is due. */
void backup_pump(struct step *s);
/* Shortens a long pause between polls, because the answer may have changed. */
void backup_hurry(struct step *s);
/* Returns false if the View does not answer a poll. */
bool backup_on_view(struct step *s, uint8_t slot, const struct msg_view *m);
/* Starts to ask about messages of an earlier run, unless others are still being
 * asked about. */
void backup_begin(struct step *s, const struct range *r);
/* Returns whether messages of an earlier run are known to be in this daemon's
 * journal or a neighbor's. */
bool backup_has(struct gossip *g, const struct range *r);
/* Answers a neighbor's poll. view->through must be set. */
void backup_fill_view(const struct step *s, const struct msg_look *m,
		      struct msg_view *view);

/* --- outage.c: own messages while no seed can be reached (R23) ------------ */

void outage_start(struct step *s, bool knows_direct);
void outage_on_seed(struct step *s, const struct ev_seed *ev,
		    bool knows_direct);
/* Queues recent messages again if the daemon has become an edge. It must run in
 * that very step, because the agent then reports whether there is a queue. */
void outage_follow_role(struct step *s);
void outage_link_up(struct step *s, uint8_t slot);
/* On an edge, acknowledges the queued messages that its full member announces.
 * Nothing else can, because an edge sends no message. Its sole link is
 * `early` (struct feed), so checksums omit no stored run. */
void outage_on_have(struct step *s, const struct range_list *ranges);
void outage_on_view(struct step *s, uint8_t slot, const struct msg_view *m);
/* Records that a neighbor is fetching old messages. That postpones pushing the
 * queue, which would duplicate them. */
void outage_note_progress(struct step *s);
void outage_tick(struct step *s);
/* Advances the outage's state, and updates which links may acknowledge queued
 * messages (resend.holds and resend.barred). */
void outage_update(struct step *s);
/* Returns the links whose neighbors are expected to fetch the queued messages,
 * so that these need not be pushed. */
link_set outage_fetchers(const struct step *s);

/* --- handover.c: announcing an outage's backlog to one neighbor (R23) ----- */

/* Measures each run's backlog after an outage: this daemon's unacknowledged
 * messages, and others' messages that arrived since since_ms. */
void handover_measure_backlog(struct step *s, int64_t since_ms);
/* Decides which backlogs are not announced to a new link yet. Call it before
 * the store is announced to the link. */
void handover_link_up(struct step *s, uint8_t slot, link_set outside);
void handover_forget_link(struct step *s, uint8_t slot);
void handover_on_have(struct step *s, uint8_t slot,
		      const struct range_list *ranges);
/* Announces the backlog to another neighbor if the one that was fetching it is
 * gone or slow. Call it before sending the next Look, or that would count as
 * unanswered. */
void handover_replace_slow_link(struct step *s, link_set outside);
void handover_tick(struct step *s);
int64_t handover_deadline(const struct step *s);

#endif
