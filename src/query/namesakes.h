/* The state of a round, and the rules for members that share a name: a machine
 * may be listed under its earlier address, and beside its pipelines. */
#ifndef QUERY_NAMESAKES_H
#define QUERY_NAMESAKES_H

#include "io/os/pool.h"
#include "query/print.h"
#include "query/receipt.h"
#include "query/round.h"

#define RELIST_MS 4000 /* the least time between searches for moved machines */

struct task {
	struct job job; /* first: a job is its task */
	struct caller *caller;
	struct result result; /* owned by the worker until `finished` */
	atomic_bool finished;
	struct pursuit pursuit;
	struct member_record listed;
	bool reported;
	bool named;   /* it has the name of a known machine */
	bool machine; /* and also its address */
	bool witness; /* it is not selected; only its table counts */
};

struct round {
	struct caller caller;
	const struct round_options *options;
	struct snapshot list;
	int list_ms;           /* the time that it took */
	struct snapshot newer; /* for namesakes_follow, as are these: */
	int64_t relist_ms;
	size_t followed;
	size_t planned; /* tasks at the start; namesakes there may be clones */
	struct pool *pool;
	struct task *tasks;
	struct columns columns;
	size_t room, total, done, absent, undialable, unchanged;
	struct tally tally;
	struct buf absent_names, undialable_names;
	struct replaced replaced; /* on the member that has the most */
};

typedef void submitter(struct round *r, const struct member_record *m,
		       bool witness);

/* Returns whether another listed member has the name of this one. */
bool namesake_is_listed(const struct round *r, const struct member_record *m);
/* Returns whether the member is a pipeline that has taken the name and the
 * address of a machine's daemon. The census has checked all other namesakes. */
bool namesake_hides_machine(const struct round *r, const struct result *result);
/* Returns whether the answer of another task may yet supersede this one. */
bool namesake_is_pending(const struct round *r, const struct task *t);
/* Returns whether a finished task is left out, because its machine is asked at
 * another address. */
bool namesake_supersedes(const struct round *r, const struct task *t);
/* Looks for the machines that receipts cannot reach at other addresses. */
void namesakes_follow(struct round *r, submitter *submit);

#endif
