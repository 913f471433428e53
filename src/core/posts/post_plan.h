/* The decisions of a sender of posts: what to send and when, where to continue,
 * and what to keep (docs/posts.md). Pure. */
#ifndef CORE_POST_PLAN_H
#define CORE_POST_PLAN_H

#include "wire/post_batch.h"

#define POST_PACE_MS 4000       /* between batches */
#define POST_DELIVER_MS 60000   /* for a batch, without progress */
#define POST_RETRY_MAX_MS 40000 /* plus up to half as much at random */
#define POST_PROBE_MS                                           \
	3600000 /* an idle queue looks for a restored collector \
		 */

struct post_size {
	size_t room; /* bytes of a batch's lines */
	bool offers_one;
};

struct post_size post_resize(struct post_size s, enum post_outcome outcome,
			     bool was_quick);

/* Zero-initialize it: the first attempt is due at once. */
struct post_pace {
	int64_t send_ms, probe_ms; /* the next attempt with posts; without */
	int64_t retry_ms;          /* 0 unless the last attempt has failed */
	int64_t woken_ms, wake_gap_ms; /* see post_pace_after_link */
};

struct post_attempt {
	int64_t began_ms, ended_ms;
	bool had_posts, failed;
	bool left_backlog;
	uint16_t chance;
};

struct post_pace post_pace_after(struct post_pace p, struct post_attempt a);
/* A new neighbor may mean that the line is back, so it ends the pause. That
 * backs off too, because on some machines neighbors come and go all day. */
struct post_pace post_pace_after_link(struct post_pace p, int64_t now_ms);

/* A collector's mark, and the queue's state for comparison. */
struct post_facts {
	struct post_mark mark;
	struct post_mark own;  /* the kept post at or before that number */
	long long first, last; /* the kept posts of the mark's run; or 0 */
	long long handled;     /* as believed so far */
	long long run;         /* of new posts */
};

#define POST_FORK (-1)

bool post_is_same(struct post_mark a, struct post_mark b);
/* Returns the number after which to continue. POST_FORK: a copy of this
 * process, as from a snapshot with memory, may have sent other posts in that
 * run. After a crash, a restored disk looks the same, and its waiting posts are
 * repeated. */
long long post_seek(const struct post_facts *f);

/* In bytes, except for `queues`. */
struct post_space {
	long long limit, queues;
	long long waiting, kept, kept_by_others;
	bool disk_is_tight;
};

/* Returns how many bytes of handled posts a queue must now delete. */
long long post_excess(const struct post_space *s);

/* Returns the word for why posts wait, or "". */
const char *post_cause(enum post_outcome last, bool is_full, bool disk_fails);
bool post_cause_is_failure(const char *cause);
/* Returns whether somebody has to act. */
bool post_cause_is_fault(const char *cause);

#endif
