/* Gossip brings each message to every peer, or reports its loss.
 *
 * A message is identified by its run (one lifetime of the publisher's process)
 * and its sequence number (seq). gossip.c drops duplicates. It stores and
 * delivers a new message, forwards it on the run's eager links, and has it
 * announced on the others. An announced message that does not arrive is
 * requested. If no neighbor can supply it, it is given up. A received message
 * that cannot be stored for lack of memory is fetched again later.
 *
 * All of this runs inside node_step, on the state in state.h. Each folder has a
 * header:
 *
 *   broadcast/        sends new messages along a tree of links
 *   repair/           announces them on other links, and fetches missing ones
 *   acknowledgement/  finds out whether a neighbor has this peer's messages
 *   loss_reports/     decides which messages are lost, and who must be told
 *   store/            holds messages and the records of runs, and evicts them
 */
#ifndef CORE_GOSSIP_H
#define CORE_GOSSIP_H

#include "core/gossip/state.h"

void gossip_init(struct step *s);
void gossip_free(struct step *s);
void gossip_link_up(struct step *s, uint8_t slot);
void gossip_link_down(struct step *s, uint8_t slot);
void gossip_link_full(struct step *s, uint8_t slot);
void gossip_link_drained(struct step *s, uint8_t slot);
void gossip_on_output(struct step *s, bool slow);
void gossip_on_publish(struct step *s, const struct slice *v);
void gossip_on_messages(struct step *s, uint8_t slot,
			const struct ev_messages *ev);
void gossip_on_not_found(struct step *s, uint8_t slot,
			 const struct msg_not_found *m);
/* Returns whether the batch lacks the signature that its run requires (R18).
 * The first signed batch that passes pins its public key for the run. */
bool gossip_is_impostor(const struct step *s, struct origin *r,
			const struct batch *b);
void gossip_tick(struct step *s);
int64_t gossip_deadline(const struct step *s);

#endif
