/* What the next run of this peer is to know: its port, its incarnation, how
 * much it published, and the peers it was linked to. A file in [peer]
 * state_dir, written when that changes, every few seconds at most (see
 * facts_patience_ms), and at the end.
 *
 * Main thread, which holds no lock and may wait for the disk. What cannot be
 * read is set aside, what cannot be written is said once: nothing of it is
 * worth a peer that does not run. Without a state_dir all of it does nothing.
 */
#ifndef MEMBER_MEMORY_H
#define MEMBER_MEMORY_H

#include "base/buf.h"
#include "base/crypto.h"
#include "core/node.h"
#include "io/transport/relays.h"

struct member;

struct facts {
	uint16_t port;        /* 0: there was no run */
	uint64_t incarnation; /* likewise */
	uint64_t published;
	struct known_peer known[KNOWN_MAX];
	size_t known_count;
	bool relayed;
	struct lan_routes lan; /* of a relayed run */
	bool only_senders; /* none of them, ever, kept messages */
};

struct memory {
	struct facts last;   /* of the run before */
	_Atomic int64_t successor_ms; /* see memory_previous: until when */
	/* If this run may be relayed: its direct address at the start, and
	 * whether it has resumed the relayed one. Constant once the threads run. */
	struct addr direct;
	bool learn_address, resumed;
	_Atomic bool retesting; /* see reach_retest_now */
	struct hash written; /* what the file says */
	struct facts saved;  /* the same, unhashed */
	int64_t saved_ms;
	int64_t next_ms;     /* when to look for changes */
	bool unread;         /* the disk failed, so `last` may be wrong */
	bool failed;         /* to write it, last time */
};

/* After identity_open: fills in `last`. */
void memory_open(struct member *me);
/* The node begins where the last run ended; a later run has a greater
 * incarnation, whatever the clock says. me->bound is known. */
void memory_begin(struct member *me, struct node_options *o);
/* Milliseconds until memory_go_on is due; -1: never. */
int memory_wait(const struct member *me);
void memory_go_on(struct member *me);
/* Returns the incarnation that this run has replaced, while the seeds may still
 * list it. Returns 0 once that run was a neighbor, because the state_dir is
 * then a copy. Any thread. */
uint64_t memory_previous(const struct member *me);
/* Before the hub is freed. */
void memory_end(struct member *me);

/* The file, and back; false: it was not written by this function. */
void facts_format(struct buf *b, const struct facts *f);
bool facts_parse(const char *text, size_t n, struct facts *f);
/* Returns how long after the last write the file may stay as it is. Each
 * rotation (R6) reorders the known peers, or displaces one from a full list,
 * and a write for each would wear the disk. All other changes are written at
 * once. */
int64_t facts_patience_ms(const struct facts *saved, const struct facts *now);
/* Returns whether a machine with that address may still be in the LAN of the
 * routes. A loopback address means that it has none yet. */
bool facts_fit_lan(const struct facts *f, const struct addr *own);

#endif
