/* Broadcast: new messages are sent at once along trees. All other links get
 * announcements (repair/repair.h).
 *
 * Trees, eager and lazy links, Graft and Prune are those of Plumtree (Leitao,
 * Pereira, Rodrigues, 2007,
 * https://asc.di.fct.unl.pt/~jleitao/pdf/srds07-leitao.pdf). Here a run has a
 * tree of its own, and messages are numbered: announcements are ranges.
 */
#ifndef CORE_GOSSIP_BROADCAST_H
#define CORE_GOSSIP_BROADCAST_H

#include "core/gossip/state.h"

/* --- tree.c: the eager links of each run (R7, R8, R11, R12) --------------- */

/* Returns the links on which the run's messages are forwarded at once. */
link_set tree_eager(const struct step *s, const struct origin *r);
void tree_plant(struct step *s, struct origin *r);  /* for a new record */
void tree_spread(struct step *s, struct origin *r); /* all eager (R8) */
/* Makes the link eager for the run, unless the link is congested. */
void tree_feed(struct step *s, struct origin *r, uint8_t slot);
/* Handles new live messages (R8) from that link. Returns the link that is
 * expected to deliver a copy, and so need not be sent them. */
link_set tree_on_news(struct step *s, struct origin *r, uint8_t slot,
		      const struct slice *v);
/* Prunes a link that sends a run unasked while the parent lets this peer trail,
 * and returns true. Its newer messages would take the line from older ones. */
bool tree_prune_jump(struct step *s, struct origin *r, uint8_t slot);
/* Handles duplicates, of which `seq` is the last. */
void tree_on_duplicate(struct step *s, struct origin *r, uint8_t slot,
		       uint64_t seq, uint8_t flags);
void tree_on_graft(struct step *s, uint8_t slot, const struct msg_graft *m);
void tree_on_prune(struct step *s, uint8_t slot, const struct msg_graft *m);
void tree_link_up(struct step *s, uint8_t slot);
/* Replaces a link that has closed or become lazy, in each tree that used it. */
void tree_link_down(struct step *s, uint8_t slot);
/* Prunes all active runs on all links, because the consumer is too slow. */
void tree_choke(struct step *s);
/* Returns the number of active runs for which the link is eager. */
unsigned tree_load(const struct step *s, uint8_t slot);

/* --- send.c: sending messages on links ------------------------------------ */

/* Returns the links that are up and need not drain first. */
link_set tree_usable(const struct step *s);
/* Returns TO1 in ms: how long to wait for an announced message before
 * requesting it. */
int64_t pull_ask_after(const struct neighbors *n);
/* Sends the messages on these links. */
void gossip_send(struct step *s, link_set to, const struct slice *v,
		 uint8_t flags, uint8_t hops);
/* The limits of one retransmission. */
struct budget {
	uint64_t messages, bytes;
};
/* Returns as many of first .. last as the entry holds and the budget allows,
 * and deducts them. The entry must hold `first`. */
struct slice gossip_take(const struct stored *e, uint64_t first, uint64_t last,
			 struct budget *left);
/* Resends the first of these messages and those that follow it in its batch,
 * and deducts them from the budget. Returns their number, or 0 if the first is
 * not stored. */
uint64_t gossip_resend(struct step *s, link_set to, const struct origin *r,
		       const struct span *what, struct budget *left);
/* Requests an EV_DRAINED for the link. */
void gossip_watch(struct step *s, uint8_t slot);

/* --- identity_reuse.c: an identity that was used before (R24) ------------- */

/* Renames the own run if a neighbor's ages show that its identity is used. */
void identity_reuse_on_ages(struct step *s, uint8_t slot,
			    const struct ages_list *list);
/* Returns whether the neighbor needs the run's ages to detect reuse. */
bool identity_reuse_concerns(const struct step *s, uint8_t slot,
			     const struct origin *r);
/* A copy of that message has arrived with another body. */
void identity_reuse_on_conflict(struct step *s, const struct origin *r,
				uint64_t seq);

/* --- trace.c: answers to a Look (R20) ------------------------------------- */

/* See node_view. */
void trace_view(const struct step *s, const struct msg_look *m,
		struct addr peers[LINK_SLOTS], struct msg_view *out);

#endif
