/* What neighbors are told: messages at once along trees, announcements along
 * all other links, and what is missing when it is asked for.
 *
 * Trees, eager and lazy links, Graft and Prune are those of Plumtree (Leitao,
 * Pereira, Rodrigues, 2007,
 * https://asc.di.fct.unl.pt/~jleitao/pdf/srds07-leitao.pdf). Here a run has a
 * tree of its own, and messages are numbered: announcements are ranges.
 */
#ifndef CORE_GOSSIP_H
#define CORE_GOSSIP_H

#include "core/gossip/store/dedup.h"
#include "core/gossip/store/origins.h"
#include "core/gossip/store/store.h"
#include "core/gossip/store/wants.h"
#include "core/neighbors/neighbors.h"
#include "core/tables/downtime.h"

#define FINDS_CAP 4        /* people waiting for a message by id */
#define LOOKS 8192         /* stretches looked at for one Have */
#define SPREAD_BYTES 16384 /* larger first messages are not worth a flood */
#define ACTIVE_MS 60000    /* a run is active so long after a message */
#define BULKY_BYTES 4096   /* more is sent twice only after links_probe */
#define NEVER_ASKED_MS (INT64_MIN / 2)

static inline uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static inline int64_t earlier(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* How far a link has been told what the store holds (R7), a chunk at a time. */
struct walk {
	bool active;
	bool ages;         /* the first pass, which sends those */
	struct origin *at; /* NULL: behind the last */
	uint64_t seq;
	link_set omits; /* the link's bit, if `summed` runs are left out */
	unsigned rounds;
	uint64_t round; /* of the sums that await an answer, or 0 */
	uint64_t nonce; /* of the last ping before those sums */
};

/* What a neighbor asked for and did not get yet, and what it got since its
 * outbox was last seen empty. */
struct answers {
	struct range *v; /* n ranges from first on */
	size_t first, n, cap;
	uint64_t messages, bytes;
};

/* Messages that a neighbor has and that could not be noted as wanted. */
struct unnoted_range {
	struct range range;
	bool graft; /* as in an announcement */
};

struct unnoted {
	struct unnoted_range *v; /* n of them from first on */
	size_t first, n, cap;
	int64_t tried_ms; /* when room was looked for last */
};

/* What flows along a link. */
struct feed {
	/* own messages first .. last that were queued on it without a hole;
	 * last 0: none */
	struct span has, again; /* as they were published, and sent once more */
	struct span pinged;     /* which of these the open Liveliness proves */
	bool late;              /* its answer is overdue */
	/* The tree, and what flows along it. */
	bool all;           /* R7: eager for runs not seen yet */
	bool watched;       /* EV_DRAINED will come */
	int64_t lazy_until; /* no run becomes eager on it before */
	unsigned asked;     /* messages asked from it and not come yet */
	int64_t asked_ms;   /* when it was last asked for any */
	uint64_t brought;   /* bytes of what was asked of it and came */
	struct unnoted unnoted;
	bool missed;      /* it has more than could be noted, */
	int64_t again_ms; /* and was asked about that last */
	int64_t have_ms;  /* the last Have on it, either way */
	int64_t told_ms;  /* when it was last told of the whole store */
	bool tell_again;  /* it asked for that too early */
	bool no_history;  /* it wants nothing that was said before it came */
	int64_t fed_ms;   /* when it last asked for everything */
	int64_t inventory_ms; /* when a part of its inventory arrived; or 0 */
	/* missed.c: it is telling what its whole store holds, or has told that,
	 * and until when what it has nothing left of came */
	bool telling, told;
	int64_t gone_ms;
	bool early; /* it came up soon after a time without neighbors */
	int64_t look_ms;   /* when the open Look was sent, or 0 */
	uint64_t look_run; /* the number of the run that it names */
	struct walk walk;
	struct answers answers;
};

/* --- gossip.c: spreading messages ------------------------------------- */

struct find {
	bool used;
	struct hash id;
	link_set asked;
	int64_t deadline_ms;
};

/* Messages of a run that some links are still to hear of. */
struct fresh {
	struct origin *run;
	uint64_t first, last;
	link_set to;
	int64_t since_ms; /* when the first of them came */
};

/* What settled.c knows: how large history may have grown, as of when, and until
 * when nothing counts as settled. */
struct settling {
	uint64_t room;
	int64_t room_ms, keep_until_ms;
	int64_t return_ms; /* until then a neighbor may return with its store */
	uint64_t read_to;  /* see node_keep_from */
};

/* What missed.c knows. */
struct missed {
	int64_t begun_ms; /* the first link */
	int64_t look_ms;  /* 0: no link yet; NEVER_MS: it is done */
	int64_t taken_ms; /* see struct node_options */
	bool told;        /* a neighbor has announced its whole store */
	int64_t heard_ms; /* last, on a link that has ended; or the start */
	int64_t cut_ms;   /* when an outage began; 0 once it is evaluated */
	uint64_t revision; /* of the store, when one had cost whole runs */
};

struct owed {
	link_set links;      /* that carry ages */
	int64_t since_ms;    /* the start of this peer's own consumers */
	int64_t earliest_ms; /* of all consumers, local clients included */
	struct downtimes downtimes;
	bool started;
	bool sends_only;  /* see struct node_options */
	bool takes_over;  /* likewise */
	bool old_history; /* a neighbor announced its store without ages */
};

struct audit {
	struct origin *runs; /* with missing messages */
	int64_t begun_ms, due_ms;
	link_set awaited;  /* pinged, and not answered yet */
	int64_t linked_ms; /* since when there is a neighbor */
	int64_t expiry_ms; /* until then expired messages wait for a link */
};

struct custody {
	struct origin *runs; /* own ones with unacknowledged messages */
	link_set awaited;    /* the link that they were pushed to */
	uint8_t turn;        /* the first link to try */
	unsigned timeouts;   /* each doubles the time for an answer */
	int64_t due_ms;      /* of the awaited answer */
	bool bulky;          /* more than BULKY_BYTES were pushed, */
	int64_t pushed_ms;   /* at this time */
	bool holds;          /* only a neighbor outside can acknowledge them */
	link_set barred;     /* links that get no push meanwhile */
};

struct outage {
	enum { OUTAGE_NONE, OUTAGE_CUT_OFF, OUTAGE_ENDING } state;
	bool knows_direct; /* the network has a member that is not relayed */
	bool isolated;     /* no backbone was near when a seed last failed */
	bool stalled;      /* no neighbor outside fetches the queue */
	uint64_t silent;   /* a bit per seed that failed since the last contact */
	uint64_t last_seq; /* the last one published while cut off */
	int64_t contact_ms, cut_ms; /* the last request that did, or did not, arrive */
	int64_t linked_ms;          /* when there last was a link outside */
	int64_t distrust_ms;        /* `isolated` stays set until then */
	int64_t progress_ms, look_ms;
};

struct gossip {
	struct outage outage;
	struct custody custody;
	struct owed owed;
	struct audit audit;
	struct feed links[LINK_SLOTS];
	link_set behind;      /* take no more until they have drained */
	link_set lazy;        /* lazy_until may lie ahead */
	uint64_t taken_since; /* see struct node_options */
	struct missed missed;
	struct dedup dedup;
	struct origins origins;
	/* The highest active_ms and loss_revision of all dropped records. */
	int64_t retired_ms;
	uint64_t retired_loss;
	struct store store;
	struct settling settling;
	struct buf stale;        /* stale.c: a heap of runs, oldest first */
	int64_t stale_search_ms; /* when it may be rebuilt */
	struct wants wants;
	struct fresh *fresh; /* have.c: at most FRESH_MAX, */
	unsigned fresh_n, fresh_cap;
	unsigned fresh_messages; /* so many in all, */
	uint64_t fresh_bytes;    /* and of that size */
	int64_t flush_ms;        /* when they are announced; NEVER_MS */
	link_set unnoted;        /* links with any, see link_state */
	bool choked;             /* the user's output takes no more */
	bool resumes;      /* holes that an earlier run left wait for a Have */
	bool history_over; /* catch_up = no: what follows is wanted */
	uint8_t history_link; /* whose `all` is the history; LINK_NONE */
	int64_t history_ms;   /* or until this time; 0: no link yet */
	struct find finds[FINDS_CAP];
	unsigned finding; /* so many of them are used */
	uint64_t taken;   /* own seqs up to here are known to be with others */
	uint64_t resent_to;   /* own seqs up to here were sent once more */
	struct span suspects; /* own seqs that clash.c has asked about */
	bool syncing;
	bool single;       /* see EV_SINGLE */
	int64_t probe_ms;  /* when to ask other links; NEVER_MS */
	uint64_t probed;   /* `taken` when that time was set */
	int64_t late_ms;   /* when a link last became late */
	uint64_t sync_seq; /* EF_SYNCED when taken is here */
};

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

/* --- runs.c: records, and what earlier runs of this peer were given ----- */

/* The record of a run, made if need be; NULL when out of memory. */
struct origin *gossip_record(struct step *s, const struct identity *id);
void runs_drop_messages(struct step *s, struct origin *r);
/* A new record: all of a run that began after the user was last here is wanted.
 */
void runs_follow(struct step *s, struct origin *r);
/* What the user was given by earlier runs of this peer counts as taken. False
 * when out of memory. */
bool runs_resume(struct step *s, const struct node_options *o);

/* --- owed.c: what a consumer is owed (R21) ------------------------------ */

/* The last seq that is history to a consumer that started at since_ms. */
uint64_t owed_start(const struct gossip *g, const struct origin *r,
		    int64_t since_ms);
/* That consumer's claim to the first message of *v. Cuts *v to those that share
 * it. */
enum claim owed_claim(const struct gossip *g, const struct origin *r,
		      int64_t since_ms, struct span *v);
/* Whether audit.c decides about the run's losses; otherwise pull.c does. */
bool owed_is_audited(const struct step *s, const struct origin *r);
/* These count as covered although they never arrived. */
void owed_note_absent(struct step *s, struct origin *r, struct span v);
/* The same, with EF_LOST for those that this peer is owed. */
void owed_give_up(struct step *s, struct origin *r, struct span v);
/* Accepts messages again that were given up, because a neighbor has them.
 * Returns whether there were any. */
bool owed_reopen(struct origin *r, uint64_t first, uint64_t last);

/* --- ages.c, dating.c: sending and learning timelines (R21) -------------- */

/* Collects runs for a Have. Set `to`, and zero the rest. */
struct ages_out {
	link_set to;
	bool all;
	struct run_ages *v;
	size_t n, cap, values;
};

/* The age to tell a neighbor, which leaves out unproven downtime. */
int64_t ages_since(const struct step *s, int64_t then_ms);
/* Returns when the first message of *v, which arrived at came_ms, provably
 * existed. Cuts *v to those that share that time. */
int64_t ages_existed(struct gossip *g, int64_t now_ms, struct slice *v,
		     int64_t came_ms);
/* Returns false when out of memory. */
bool ages_add(struct step *s, struct ages_out *a, const struct origin *r);
void ages_flush(struct step *s, struct ages_out *a);
/* Sends the next part of all runs. Returns true after the last one. */
bool ages_walk(struct step *s, uint8_t slot, struct walk *w);
/* Returns whether an announcement of the whole store names the run. */
bool ages_names(const struct step *s, const struct origin *r);
/* Sends the ages that cannot wait for a comparison of sums. */
void ages_send_urgent(struct step *s, uint8_t slot);
/* Sends the ages of an idle run, whose messages are about to be forwarded, to
 * the links that still compare sums. Old messages would look new there. */
void ages_send_ahead(struct step *s, const struct origin *r);

/* Registers a consumer that started at since_ms. */
void dating_subscribe(struct step *s, int64_t since_ms);
/* Messages up to `last` are not fetched. */
void dating_skip(struct step *s, struct origin *r, uint64_t last);
/* Marks the messages in `all` as seen, unless they already are. */
void dating_cover(struct step *s, struct origin *r, struct span all,
		  bool absent);
/* Messages arrived. dates: had the run older ones, their ages would be known.
 */
void dating_took(struct step *s, struct origin *r, const struct slice *v,
		 bool dates);
/* This peer has a new address, and its seqs up to `last` belong to the run
 * under the old one. Makes them history to every consumer. */
void dating_renamed(struct step *s, struct origin *r, uint64_t last);
/* A neighbor that has dropped a record sends no ages before its Not Found.
 * Records what it had announced as news, so that the loss is reported. */
void dating_denied(struct step *s, uint8_t slot, const struct range_list *list);
/* `slot` is LINK_NONE for a former link that is read to its end. */
void dating_on_have(struct step *s, uint8_t slot, const struct msg_have *m);

/* --- clash.c: an identity that was used before (R24) --------------------- */

/* Renames the own run if a neighbor's ages show that its identity is used. */
void clash_on_ages(struct step *s, uint8_t slot, const struct ages_list *list);
/* Returns whether the neighbor needs to hear of the run to detect a clash. */
bool clash_concerns(const struct step *s, uint8_t slot, const struct origin *r);
/* A copy of that message has arrived with another body. */
void clash_on_conflict(struct step *s, const struct origin *r, uint64_t seq);

/* --- audit.c: giving up messages (R22) ----------------------------------- */

/* Call it whenever messages of the run may have become missing. */
void audit_watch(struct step *s, struct origin *r);
/* The want has no source left, and is about to be dropped. */
void audit_unwanted(struct step *s, struct origin *r, const struct want *t);
void audit_forget(struct step *s, struct origin *r);
void audit_answered(struct step *s, uint8_t slot);
void audit_link_up(struct step *s, uint8_t slot);
void audit_link_down(struct step *s, uint8_t slot);
void audit_tick(struct step *s);
int64_t audit_deadline(const struct step *s);

/* --- send.c: messages along links ---------------------------------------- */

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

/* --- missed.c: runs that nobody has any more ---------------------------- */

void missed_link_up(struct step *s);
void missed_link_down(struct step *s, uint8_t slot);
/* Completes the last part of a Have of the whole store. */
void missed_say(const struct step *s, uint8_t slot, struct msg_have *m);
void missed_on_have(struct step *s, uint8_t slot, const struct msg_have *m);
void missed_tick(struct step *s);

/* --- tree.c: who is sent a run at once (R7, R8, R11, R12) ------------- */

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

/* --- have.c: announcing (R7, R8) -------------------------------------- */

/* These links are to hear of it with the next Have, and if there is much, all
 * are. */
void have_add(struct step *s, struct origin *r, const struct slice *v,
	      link_set to);
/* Makes one range of two that touch or overlap; false: they do not. */
bool have_join(struct range *a, const struct range *b);
/* A link has first .. last itself: it need not hear of them. */
void have_known(struct step *s, const struct origin *r, uint64_t first,
		uint64_t last, uint8_t slot);
/* Before the good-byes (R15). */
void have_hand_over(struct step *s);
/* After that: tells each neighbor what is held of its own messages. */
void have_confirm(struct step *s);
/* Announces the whole store to a link. */
void have_walk(struct step *s, uint8_t slot);
void have_walk_on(struct step *s, uint8_t slot);
/* The same to a link that missed some of it; not all the time. */
void have_again(struct step *s, uint8_t slot);
void have_tick(struct step *s);
/* Before a record goes. */
void have_forget_run(struct step *s, const struct origin *r);
void have_forget_link(struct step *s, uint8_t slot);

/* --- summary.c: runs that need no announcement (R7) ------------------- */

void summary_begin(struct step *s, uint8_t slot);
/* Returns whether the frame was the answer that the announcement waits for. */
bool summary_on_have(struct step *s, uint8_t slot, const struct msg_have *m);
/* Ends the comparison if the neighbor has read the sums and not answered them.
 * Returns whether it did; the announcement then omits nothing. */
bool summary_on_ping_reply(struct step *s, uint8_t slot);

/* --- settled.c: what all neighbors have ------------------------------- */

/* The link has first .. last itself. */
void settled_note(struct origin *r, uint8_t slot, uint64_t first,
		  uint64_t last);
/* Messages were stored; they came by that link, or LINK_NONE. */
void settled_took(struct origin *r, uint64_t first, uint64_t last,
		  uint8_t slot);
void settled_link_down(struct step *s, uint8_t slot);
/* The link wants nothing of what is held: nothing is kept for it. */
void settled_waive(struct step *s, uint8_t slot);
/* A neighbor was lost or has stopped, and may come back. */
void settled_keep(struct step *s, bool has_store);
/* Nothing from .. to is held here, nor can it still come. */
bool settled_bridges(const struct origin *r, uint64_t from, uint64_t to);
/* The store is so large that neighbors should know what we have. */
bool settled_matters(const struct step *s);
/* Before a message is stored: instead of growing faster than history does the
 * store lets go of what is settled. */
void settled_make_room(struct step *s, const struct slice *v);

/* --- stale.c: evicting by age ----------------------------------------- */

/* Evicts messages that are over a week old, as far as *v needs their room. */
void stale_make_room(struct step *s, const struct slice *v);

/* --- pull.c: fetching what is missing (R9, R10, R16) ------------------ */

/* What is known of a message that came: who else has it, and whether it was
 * asked for along the link it came by: with the run, or because that link held
 * it when it came up. */
struct pulled {
	link_set announced;
	bool graft, history;
};

/* Notes *v as wanted; false if a part was refused, then it is what is left. */
bool pull_announce(struct step *s, struct range *v,
		   const struct announcement *a, unsigned *looks);
/* These are wanted no more. */
void pull_forget(struct step *s, const struct identity *run, uint64_t first,
		 uint64_t last);
void pull_on_not_found(struct step *s, uint8_t slot,
		       const struct range_list *ranges);
/* Leaves what begins *v and is all wanted in the same way, or all not wanted.
 */
void pull_cut(const struct step *s, struct slice *v);
struct pulled pull_took(struct step *s, uint8_t slot, const struct slice *v);
/* Message seq of r came when it was said: from the first of them on the run
 * shall be complete (R16). */
void pull_live(struct step *s, struct origin *r, uint64_t seq, uint8_t slot);
/* Message seq of r came by that link, maybe leaving a hole below it (R16). */
void pull_hole(struct step *s, struct origin *r, uint64_t seq, uint8_t slot);
/* Nobody will bring these any more. */
void pull_lost(struct step *s, struct origin *r, uint64_t first, uint64_t last);
void pull_link_up(struct step *s);
void pull_link_down(struct step *s, uint8_t slot);
/* Asks for all that is due. */
void pull_pump(struct step *s);
void pull_tick(struct step *s);
int64_t pull_deadline(const struct step *s);

/* --- announced.c: what neighbors have (R9) ------------------------------- */

void announced_on_have(struct step *s, uint8_t slot, const struct msg_have *m);

/* --- unnoted.c: what could not be noted yet --------------------------- */

/* The link has these messages, and they could not be taken, or not be noted as
 * wanted: that is tried again in a moment. */
void unnoted_add(struct step *s, uint8_t slot, const struct range *v,
		 bool graft);
void unnoted_tick(struct step *s);
int64_t unnoted_deadline(const struct step *s);
void unnoted_forget_link(struct step *s, uint8_t slot);

/* --- answer.c: getData of others (R11) -------------------------------- */

void answer_get_data(struct step *s, uint8_t slot,
		     const struct msg_get_data *m);
/* Goes on with what did not fit. */
void answer_more(struct step *s, uint8_t slot);

/* --- find.c: messages by id, for people ------------------------------- */

void find_begin(struct step *s, const struct hash *id);
void find_came(struct step *s, const struct slice *v);
void find_denied(struct step *s, uint8_t slot, const struct hash *id);
void find_link_down(struct step *s, uint8_t slot);
void find_tick(struct step *s);
int64_t find_deadline(const struct step *s);

/* --- look.c: answers to a Look (R20) ---------------------------------- */

/* See node_view. */
void look_view(const struct step *s, const struct msg_look *m,
	       struct addr peers[LINK_SLOTS], struct msg_view *out);

/* --- sync.c: has everything been taken? ------------------------------- */

/* Own messages were queued on these links. */
void sync_queued(struct step *s, link_set to, const struct slice *v);
void sync_begin(struct step *s);
/* Looks whether all is proven, and what would help. */
void sync_pump(struct step *s);
/* A Liveliness goes out on that link, which proves that some have come. */
void sync_pinged(struct step *s, uint8_t slot);
/* The answer to an open Liveliness came. */
void sync_answered(struct step *s, uint8_t slot);
/* A neighbor holds these, some of them maybe our own. */
void sync_on_have(struct step *s, uint8_t slot,
		  const struct range_list *ranges);
void sync_set_single(struct step *s, bool single);
void sync_tick(struct step *s);

/* --- custody.c: unacknowledged messages of earlier runs (R23) ----------- */

/* Call it when an own run has got messages. */
void custody_watch(struct step *s, struct origin *r);
void custody_forget(struct step *s, struct origin *r);
/* A neighbor has the run's messages up to that seq. */
void custody_release(struct step *s, struct origin *r, uint64_t seq);
void custody_pump(struct step *s);
void custody_tick(struct step *s);
void custody_answered(struct step *s, uint8_t slot);

/* --- outage.c: own messages while no seed can be reached (R23) ---------- */

void outage_start(struct step *s, bool knows_direct);
void outage_on_seed(struct step *s, const struct ev_seed *ev, bool knows_direct);
void outage_on_view(struct step *s, uint8_t slot, const struct msg_view *m);
/* A neighbor is fetching old messages, so a push would duplicate them. */
void outage_note_progress(struct step *s);
void outage_tick(struct step *s);
/* Sets `holds` and `barred` of the custody; sync_pump calls it. */
void outage_update(struct step *s);

/* --- restore.c: the journal's contents --------------------------------- */

void restore_step(struct step *s, const struct ev_restore *ev);

#endif
