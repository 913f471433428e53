/* Gossip's entry points. gossip.c accepts, stores and forwards messages, and
 * passes events on to the folders, each of which has a header:
 *
 * broadcast/        sends new messages along a tree of links
 * repair/           announces them on the other links, and fetches missing ones
 * acknowledgement/  finds out whether a neighbor has this peer's own messages
 * loss_reports/     decides which messages are lost, and who must be told
 * store/            holds messages and the records of runs, and evicts them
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
/* Applies R18 to new messages; if they pass, their key becomes the run's. */
bool gossip_is_impostor(const struct step *s, struct origin *r,
			const struct batch *b);
void gossip_tick(struct step *s);
int64_t gossip_deadline(const struct step *s);

#endif
