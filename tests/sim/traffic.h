/* What is published, who got it when, and what that cost.
 *
 * Messages are numbered in the order in which they are published. One that was
 * published after a peer started is owed to it, if both it and somebody who
 * knows of the message are alive in the end. Times are ms.
 */
#ifndef SIM_TRAFFIC_H
#define SIM_TRAFFIC_H

#include "base/rng.h"
#include "core/effect.h"
#include "sim/queue.h"

#define HIST_MS 131072 /* later deliveries count as this */

struct published {
	struct batch *batch; /* as published; NULL: nobody has it any more */
	uint32_t seq;
	uint32_t users; /* on their way, or by a visitor who is still there */
	int64_t at_ms, last_ms; /* last_ms: the newest delivery of what is owed
				 */
	int64_t known_ms;       /* when a node first had it; 0: none had */
	uint32_t origin;        /* the peer */
	bool first;             /* of its run: it grew the tree */
	bool after;             /* published after the crash, or the healing */
	bool spread;            /* somebody else has, or had it */
};

/* Frames of all links, as they were sent. */
struct cost {
	uint64_t copies, copies_first; /* Messages that were received */
	uint64_t have, get_data, not_found, graft, prune;
	uint64_t bytes; /* of all these and Messages, with headers */
};

/* What was published after a fault; the copies without first ones. */
struct aftermath {
	uint64_t messages, copies, deliveries;
	uint64_t hist[HIST_MS + 1]; /* of live deliveries */
	int64_t max_ms;
};

struct traffic {
	struct rng rng, batch_rng;
	struct published *v;
	uint32_t n, max;
	uint32_t *publishers; /* the peer that has each publisher's part */
	uint32_t roles, turn;
	uint64_t left; /* of the stream, to be published */
	double next_ms, gap_ms;
	uint8_t *text;  /* what all say */
	uint32_t *kept; /* with a batch; with visitors alone */
	uint32_t kept_n, look;
	struct cost cost;
	struct aftermath after;
	uint64_t deliveries, deliveries_first, duplicates;
	uint64_t caught_up; /* deliveries that were not owed */
	uint64_t reported_lost;
	uint64_t late; /* deliveries after a gap for the same message */
	uint64_t hasty; /* those of messages that no peer has skipped */
	uint32_t hasty_peer, hasty_number; /* the last of them */
	uint64_t full, slow;        /* EV_FULL, DOWN_SLOW */
	uint64_t hist[HIST_MS + 1]; /* of live deliveries */
	int64_t max_ms;
	uint8_t max_hops;
	int64_t busy_ms; /* when something new was last sent or told of */
};

struct sim;

void traffic_init(struct sim *s);
void traffic_free(struct sim *s);
/* 64-bit words of a set of messages. */
size_t traffic_words(const struct sim *s);

/* Picks the publishers; the first message of each is spread over ms. */
void traffic_warm(struct sim *s, int64_t ms);
/* All others, from now on. */
void traffic_stream(struct sim *s);
/* How long that will take. */
int64_t traffic_stream_ms(const struct sim *s);
void traffic_publish_due(struct sim *s);
/* One more batch of that peer. */
void traffic_publish(struct sim *s, uint32_t peer, uint32_t count);

/* Returns the size of that message, unless it is an alarm. */
uint32_t traffic_data_bytes(const struct sim *s, uint32_t number);
/* Draws the size of a batch, up to `most`. */
uint32_t traffic_batch_size(struct sim *s, uint64_t most);
/* Makes a batch of this peer or visitor. Returns its first number. */
uint32_t traffic_note(struct sim *s, uint32_t peer, uint64_t seq,
		      uint32_t count);
/* One that needed the batch does not any more. */
void traffic_unuse(struct sim *s, uint32_t number);
/* The number of that run's message, or NOBODY. */
uint32_t traffic_of(const struct sim *s, const struct identity *run,
		    uint64_t seq);

/* The number of the first message; the others follow it. */
uint32_t traffic_number(struct sim *s, const struct slice *v);
/* The inverse. */
struct slice traffic_slice(const struct sim *s, uint32_t number,
			   uint32_t count);
/* Can its text be decoded? */
void traffic_decode(struct sim *s, uint32_t number);

/* Effects and arrivals. */
void traffic_sent(struct sim *s, const struct slice *v);
void traffic_said(struct sim *s, const struct message *m, uint32_t bytes);
void traffic_copy(struct sim *s, uint32_t number);
void traffic_deliver(struct sim *s, uint32_t peer, uint32_t number,
		     uint8_t hops);
void traffic_lost(struct sim *s, uint32_t peer, const struct range *r);

/* Of living peers: what is owed, and of that what was delivered. What is
 * missing though a neighbor holds it is lost; the same of older messages means
 * that the peer has not caught up. Neither counts what the core has given up
 * and said so (EF_LOST): that is lost wrongly. */
struct account {
	uint64_t owed, delivered, lost, behind;
	uint64_t silent;  /* owed, held by no neighbor, and not reported */
	uint64_t away;    /* the same, but beyond what the rule promises */
	uint64_t orphans; /* messages that nobody alive has, */
	uint64_t
		dropped; /* though who said them was told that they are taken */
	uint64_t wrong;  /* said to be lost while a neighbor held them */
	uint32_t peer, number; /* one that is lost, silent or behind */
};
void traffic_account(struct sim *s, struct account *out);

static inline bool traffic_has(const uint64_t *set, uint32_t number)
{
	return (set[number / 64] >> number % 64 & 1) != 0;
}

static inline void traffic_mark(uint64_t *set, uint32_t number)
{
	set[number / 64] |= UINT64_C(1) << number % 64;
}

#endif
