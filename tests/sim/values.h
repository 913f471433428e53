/* Values (R25): the daemons' disks and clocks, their writes, and the checks.
 *
 * Every write has a number, from 1. A table is thus known by one number for
 * each key, where 0 is no record.
 * values.c watches the tables, values_judge.c the statuses, and
 * values_run.c makes things happen.
 */
#ifndef SIM_VALUES_H
#define SIM_VALUES_H

#include "base/buf.h"
#include "base/rng.h"
#include "core/event.h"
#include "sim/edge_values.h"
#include "sim/owners.h"

struct write {
	struct buf record; /* with its seal, if any */
	struct hash id;
	uint64_t version;
	uint64_t serial;  /* in the writer's table */
	uint64_t sent_ms; /* by the writer's clock */
	int64_t merged_ms;
	uint32_t key, peer;
	uint32_t key_before, peer_before; /* their previous writes, or 0 */
	bool deleted, judged;
	bool is_signed; /* by the owner of its key */
};

struct image {
	uint32_t *held;         /* a write for each key */
	bool complete, partial; /* as in the table */
	enum role role;         /* of the daemon that has stored it */
};

/* Of one peer. It outlasts the process. */
struct replica {
	struct image now;                /* `held` is NULL without values */
	struct image linked[LINK_SLOTS]; /* the neighbor, when the link began */
	uint64_t position;               /* in the table's changes */
	uint64_t taken, written;         /* serials */
	uint64_t doubts_ended;           /* how often */
	int64_t skew_ms;                 /* of its clock */
	int64_t started_ms;
	uint32_t last_write;
	unsigned disk;   /* enum disk_state */
	bool knows_edge; /* the seeds have told it of one */
};

struct replicas {
	struct rng rng;
	struct replica *v;             /* by peer */
	struct image *disks, *backups; /* by place; a start reads the disk */
	struct write *writes;
	uint32_t *last_write; /* by key */
	bool *converted;      /* by place: it has not the role of the options */
	bool edge_remembered; /* by the seeds */
	uint32_t written, taken;
	uint32_t erased, declared,
		newer;        /* for the report; see edge_values.h */
	int64_t changed_ms;   /* the last change of any table */
	int64_t converged_ms; /* after the last write or fault; or -1 */
};

struct sim;

void values_init(struct sim *s);
void values_free(struct sim *s);
/* Returns whether the peers at that place are daemons, which hold values. */
bool values_at(const struct sim *s, uint32_t place);
void values_copy(const struct sim *s, struct image *to,
		 const struct image *from);
/* Returns whether write a is write b, or wins against it. */
bool values_covers(const struct sim *s, uint32_t a, uint32_t b);
/* Returns whether the table has that write, or one that wins against it. */
bool values_keeps(const struct sim *s, const struct image *table,
		  uint32_t number);
struct record values_record(const struct write *w);
/* Returns the peer at the other end of the connection. */
uint32_t values_far_peer(const struct sim *s, uint32_t peer, uint32_t conn);

/* Restores the table of a new daemon from the disk of its place. */
void values_start(struct sim *s, uint32_t peer);
void values_linked(struct sim *s, uint32_t peer, uint8_t slot);
/* Checks the changes of a step. conn: of the frame that caused it, or NOBODY.
 */
void values_changed(struct sim *s, uint32_t peer, uint32_t conn);
struct value_outlook values_outlook_of(const struct sim *s, uint32_t peer);
/* Tells each daemon that its disk fails, or has committed its table. */
void values_commit(struct sim *s);
/* Makes `count` random writes, and passes them on in one step. */
void values_write(struct sim *s, uint32_t peer, uint32_t count);
/* Checks the statuses that a daemon would give its clients now. */
void values_judge(struct sim *s, uint32_t peer);

/* Runs all writes and faults, and checks that the tables converge. */
void values_run(struct sim *s);

#endif
