/* Broadcast sends new messages at once along a spanning tree.
 *
 * For each publisher's run, a link is either eager and gets the messages, or
 * lazy and gets only announcements (repair/repair.h). The link that delivers
 * the run is its parent. A duplicate from another link makes that link lazy,
 * with a Prune. A Graft makes a link eager again, for example when the parent
 * is lost. A broken tree costs time and traffic, but no messages, because they
 * are still announced.
 *
 * The method is Plumtree (Leitao, Pereira, Rodrigues, 2007,
 * https://asc.di.fct.unl.pt/~jleitao/pdf/srds07-leitao.pdf). Here each run has
 * its own tree, and messages are numbered, so announcements are ranges. */
#ifndef CORE_GOSSIP_BROADCAST_H
#define CORE_GOSSIP_BROADCAST_H

#include "core/gossip/state.h"

/* --- tree.c: the broadcast tree of each run (R7, R8, R11, R12) ------------ */

/* Returns the links on which the run's messages are forwarded at once. */
link_set tree_eager(const struct step *s, const struct origin *r);
/* Initializes a new run's broadcast tree with the links that are marked
 * `all`. */
void tree_plant(struct step *s, struct origin *r);
/* Adds every uncongested link to the run's broadcast tree (R8). */
void tree_spread(struct step *s, struct origin *r);
/* Adds the link to the run's broadcast tree, unless the link is congested. */
void tree_feed(struct step *s, struct origin *r, uint8_t slot);
/* Updates the run's tree after new messages have arrived on `slot` (R8).
 * Returns the parent's bit if a copy is expected from there, so that it need
 * not be sent them; otherwise 0. */
link_set tree_on_news(struct step *s, struct origin *r, uint8_t slot,
		      const struct slice *v);
/* Prunes a link that sends new messages of a run while this peer is still
 * getting older ones from its parent, because they would compete for bandwidth.
 * Returns whether it did. */
bool tree_prune_jump(struct step *s, struct origin *r, uint8_t slot);
/* Updates the run's tree after duplicates up to `seq` have arrived on `slot`.
 * That normally prunes the link. */
void tree_on_duplicate(struct step *s, struct origin *r, uint8_t slot,
		       uint64_t seq, uint8_t flags);
void tree_on_graft(struct step *s, uint8_t slot, const struct msg_graft *m);
void tree_on_prune(struct step *s, uint8_t slot, const struct msg_graft *m);
void tree_link_up(struct step *s, uint8_t slot);
/* Replaces a closed or congested link in each broadcast tree that used it. */
void tree_link_down(struct step *s, uint8_t slot);
/* Asks all neighbors to stop forwarding the active runs, because the local
 * consumer is too slow. */
void tree_choke(struct step *s);
/* Returns the number of active runs whose broadcast tree includes the link. */
unsigned tree_load(const struct step *s, uint8_t slot);

/* --- send.c: sending messages on links ------------------------------------ */

/* Returns the neighbors that may be sent and told of messages: those that are
 * not congested. An edge has none. */
link_set tree_usable(const struct step *s);
/* Returns how many ms to wait for an announced message before requesting it
 * (TO1 in docs/rules.md). */
int64_t pull_ask_after(const struct neighbors *n);
/* Sends the messages on these links. */
void gossip_send(struct step *s, link_set to, const struct slice *v,
		 uint8_t flags, uint8_t hops);
/* Like gossip_send, for any links to neighbors and edges. */
void gossip_send_to_set(struct step *s, struct slot_set to,
			const struct slice *v, uint8_t flags, uint8_t hops);
/* The limits of one retransmission. */
struct budget {
	uint64_t messages, bytes;
};
/* Returns as many of the messages first .. last as the store entry holds and
 * *left allows, and deducts them from *left. The entry must hold `first`. */
struct slice gossip_slice_within_budget(const struct stored *e, uint64_t first,
					uint64_t last, struct budget *left);
/* Resends the leading messages of *what that are in one store entry, and
 * deducts them from *left. Returns their number, or 0 if the first is not
 * stored. */
uint64_t gossip_resend(struct step *s, struct slot_set to,
		       const struct origin *r, const struct span *what,
		       struct budget *left);
/* Requests an EV_DRAINED for when the link's outbox is nearly empty. */
void gossip_watch(struct step *s, uint8_t slot);

/* --- identity_reuse.c: an identity that was used before (R24) ------------- */

/* Gives this peer's run a new incarnation if the message ages from a neighbor
 * show that another process has used its identity. */
void identity_reuse_on_ages(struct step *s, uint8_t slot,
			    const struct ages_list *list);
/* Returns whether the run has the neighbor's address, and its incarnation or a
 * later one. The neighbor needs the ages of such runs to detect a reused
 * identity. */
bool identity_reuse_affects_link(const struct step *s, uint8_t slot,
				 const struct origin *r);
/* Handles a message that arrived with a known seq but another body. If that
 * confirms a suspected reuse of this peer's identity, its run gets a new
 * incarnation. */
void identity_reuse_on_conflict(struct step *s, const struct origin *r,
				uint64_t seq);

/* --- trace.c: answering Look frames, for maps and traces (R20) ------------ */

/* Fills *out with this peer's neighbors, stored in `peers`, and with how the
 * message that the Look names has arrived. */
void trace_view(const struct step *s, const struct msg_look *m,
		struct addr peers[LINK_SLOTS], struct msg_view *out);

#endif
