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

/* --- tree.c: who is sent a run at once (R7, R8, R11, R12) ----------------- */

/* The links that are sent this run's messages at once. */
link_set tree_eager(const struct step *s, const struct origin *r);
void tree_plant(struct step *s, struct origin *r);  /* a new record */
void tree_spread(struct step *s, struct origin *r); /* all links (R8) */
/* This run is wanted along this link, too. */
void tree_feed(struct step *s, struct origin *r, uint8_t slot);
/* These were new, and came by that link when they were said. Returns a link
 * that will bring them, too: no need to send them there. */
link_set tree_on_news(struct step *s, struct origin *r, uint8_t slot,
		      const struct slice *v);
/* A copy came, up to message seq. */
void tree_on_duplicate(struct step *s, struct origin *r, uint8_t slot,
		       uint64_t seq, uint8_t flags);
void tree_on_graft(struct step *s, uint8_t slot, const struct msg_graft *m);
void tree_on_prune(struct step *s, uint8_t slot, const struct msg_graft *m);
void tree_link_up(struct step *s, uint8_t slot);
/* The link is gone, or has become lazy: whatever grew along it needs another
 * one. */
void tree_link_down(struct step *s, uint8_t slot);
/* Prune everywhere: we can take no more. */
void tree_choke(struct step *s);
/* For how many active runs is this link eager? */
unsigned tree_load(const struct step *s, uint8_t slot);

/* --- send.c: messages along links ----------------------------------------- */

/* The links that can be sent anything: not those that have to drain first. */
link_set tree_usable(const struct step *s);
/* TO1: what is announced and does not come by itself within this is asked for;
 * ms. */
int64_t pull_ask_after(const struct neighbors *n);
/* Messages to these links. */
void gossip_send(struct step *s, link_set to, const struct slice *v,
		 uint8_t flags, uint8_t hops);
/* How much is sent again at a time. */
struct budget {
	uint64_t messages, bytes;
};
/* Sends the first of these messages once more, with those behind it that came
 * together, until the budget, which falls, is used up. Returns how many; 0: the
 * first is not held. */
uint64_t gossip_resend(struct step *s, link_set to, const struct origin *r,
		       const struct span *what, struct budget *left);
/* Tell me when this link has drained. */
void gossip_watch(struct step *s, uint8_t slot);

/* --- identity_reuse.c: an identity that was used before (R24) ------------- */

/* Renames the own run if a neighbor's ages show that its identity is used. */
void identity_reuse_on_ages(struct step *s, uint8_t slot,
			    const struct ages_list *list);
/* Returns whether the neighbor needs to hear of the run to detect reuse. */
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
