/* The state of gossip, which the files in all of its folders share. */
#ifndef CORE_GOSSIP_STATE_H
#define CORE_GOSSIP_STATE_H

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

/* A neighbor's requested ranges that are not sent yet, and the messages and
 * bytes that were sent to it since its outbox was last empty. */
struct answers {
	struct range *v; /* n ranges from first on */
	size_t first, n, cap;
	uint64_t messages, bytes;
};

/* Messages that a neighbor has and that could not be noted as wanted. */
struct want_backlog_range {
	struct range range;
	bool graft; /* as in an announcement */
};

struct want_backlog {
	struct want_backlog_range *v; /* n of them from first on */
	size_t first, n, cap;
	int64_t tried_ms; /* when room was looked for last */
};

/* The gossip state of one link, such as acknowledgements and its tree role. */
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
	struct want_backlog backlog;
	bool missed;      /* it has more than could be noted, */
	int64_t again_ms; /* and was asked about that last */
	int64_t have_ms;  /* the last Have on it, either way */
	int64_t told_ms;  /* when it was last told of the whole store */
	bool tell_again;  /* it asked for that too early */
	bool no_history;  /* it wants nothing that was said before it came */
	int64_t fed_ms;   /* when it last asked for everything */
	int64_t inventory_ms; /* when a part of its inventory arrived; or 0 */
	/* evicted_runs.c: it is telling what its whole store holds, or has
	 * told that, and until when what it has nothing left of came */
	bool telling, told;
	int64_t gone_ms;
	bool early;        /* it came up soon after a time without neighbors */
	int64_t look_ms;   /* when the open Look was sent, or 0 */
	uint64_t look_run; /* the number of the run that it names */
	struct walk walk;
	struct answers answers;
};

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

/* What evicted_runs.c knows. */
struct evicted_runs {
	int64_t begun_ms;  /* the first link */
	int64_t look_ms;   /* 0: no link yet; NEVER_MS: it is done */
	int64_t taken_ms;  /* see struct node_options */
	bool told;         /* a neighbor has announced its whole store */
	int64_t heard_ms;  /* last, on a link that has ended; or the start */
	int64_t cut_ms;    /* when an outage began; 0 once it is evaluated */
	uint64_t revision; /* of the store, when one had cost whole runs */
};

struct guarantee {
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

struct resend_queue {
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
	uint64_t silent; /* a bit per seed that failed since the last contact */
	uint64_t last_seq;   /* the last one published while cut off */
	int64_t contact_ms;  /* the last request that arrived */
	int64_t cut_ms;      /* the last one that did not */
	int64_t linked_ms;   /* when there last was a link outside */
	int64_t distrust_ms; /* `isolated` stays set until then */
	int64_t progress_ms, look_ms;
};

struct gossip {
	struct outage outage;
	struct resend_queue resend;
	struct guarantee guarantee;
	struct audit audit;
	struct feed links[LINK_SLOTS];
	link_set behind;      /* take no more until they have drained */
	link_set lazy;        /* lazy_until may lie ahead */
	uint64_t taken_since; /* see struct node_options */
	struct evicted_runs evicted_runs;
	struct dedup dedup;
	struct origins origins;
	/* The highest active_ms and loss_revision of all dropped records. */
	int64_t retired_ms;
	uint64_t retired_loss;
	struct store store;
	struct settling settling;
	struct buf stale;        /* evict_by_age.c: a heap, oldest run first */
	int64_t stale_search_ms; /* when it may be rebuilt */
	struct wants wants;
	struct fresh *fresh; /* have.c: at most FRESH_MAX, */
	unsigned fresh_n, fresh_cap;
	unsigned fresh_messages; /* so many in all, */
	uint64_t fresh_bytes;    /* and of that size */
	int64_t flush_ms;        /* when they are announced; NEVER_MS */
	link_set backlogged;     /* links whose `backlog` is not empty */
	bool choked;             /* the user's output takes no more */
	bool resumes;      /* holes that an earlier run left wait for a Have */
	bool history_over; /* catch_up = no: what follows is wanted */
	uint8_t history_link; /* whose `all` is the history; LINK_NONE */
	int64_t history_ms;   /* or until this time; 0: no link yet */
	struct find finds[FINDS_CAP];
	unsigned finding; /* so many of them are used */
	uint64_t taken;   /* own seqs up to here are known to be with others */
	uint64_t resent_to;   /* own seqs up to here were sent once more */
	struct span suspects; /* own seqs that identity_reuse.c asked about */
	bool syncing;
	bool single;       /* see EV_SINGLE */
	int64_t probe_ms;  /* when to ask other links; NEVER_MS */
	uint64_t probed;   /* `taken` when that time was set */
	int64_t late_ms;   /* when a link last became late */
	uint64_t sync_seq; /* EF_SYNCED when taken is here */
};

#endif
