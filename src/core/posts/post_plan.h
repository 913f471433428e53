/* The decisions of a sender of posts: how large a batch is, when it is sent,
 * where to resume after the collector's answer, and how many handled posts to
 * keep. Like the rest of this folder, it does no I/O and takes no locks.
 * engine/posts/queues.h has the overview of posts. */
#ifndef CORE_POST_PLAN_H
#define CORE_POST_PLAN_H

#include "wire/post_batch.h"

#define POST_PACE_MS 4000 /* the usual interval between two batches */
/* A batch times out after this long without progress. */
#define POST_DELIVER_MS 60000
/* The longest retry delay for posts, before up to 50 % of jitter is added. */
#define POST_RETRY_MAX_MS 40000
/* How often an idle queue asks for its collector's position, to notice that the
 * collector was restored from a backup. */
#define POST_PROBE_MS 3600000

struct post_size {
	/* The size limit of a batch, in bytes of the handler's input lines. */
	size_t room;
	/* After a failure, the next batch has only a single post. */
	bool offers_one;
};

struct post_size post_next_batch_size(struct post_size s,
				      enum post_outcome outcome,
				      bool was_quick);

/* A queue's sending schedule. If zeroed, the first attempt is due at once. */
struct post_pace {
	/* When to send waiting posts, and when to send an empty batch that only
	 * asks for the collector's position. */
	int64_t send_ms, probe_ms;
	int64_t retry_ms; /* the backoff delay; 0 after a successful attempt */
	/* When a new neighbor last cut the retry delay short, and how long
	 * until another new neighbor may do so. */
	int64_t woken_ms, wake_gap_ms;
};

struct post_attempt {
	int64_t began_ms, ended_ms;
	bool had_posts, failed;
	bool left_backlog;
	uint16_t chance;
};

struct post_pace post_schedule_next_attempt(struct post_pace p,
					    struct post_attempt a);
/* Ends the retry delay, because a new neighbor suggests that the network is
 * back. These early retries have a backoff of their own, because on some
 * machines neighbors come and go all day. */
struct post_pace post_retry_on_new_link(struct post_pace p, int64_t now_ms);

/* The input of post_resume_seq: the last post that the collector has handled
 * (`mark`), and what the local queue contains. */
struct post_resume_input {
	struct post_mark mark;
	/* The newest post in the queue whose number is at most mark.seq. */
	struct post_mark own;
	/* The first and last post numbers that the queue has of mark.run, or
	 * 0. */
	long long first, last;
	long long handled; /* the last post number known to be handled */
	long long run;     /* the run id that new posts get */
};

#define POST_FORK (-1)

bool post_mark_equal(struct post_mark a, struct post_mark b);
/* Returns the number of the post after which sending resumes, or POST_FORK if
 * the waiting posts need a new run id: a clone of this process, such as a VM
 * snapshot, may have sent other posts under the old id. A disk restored after a
 * crash looks like such a clone, so its waiting posts are repeated. */
long long post_resume_seq(const struct post_resume_input *f);

/* The disk usage of posts. `queues` is a count; the other numbers are bytes. */
struct post_space {
	long long limit, queues;
	long long waiting, kept, kept_by_others;
	bool disk_is_tight;
};

/* Returns how many bytes of handled posts a queue must now delete. */
long long post_bytes_to_trim(const struct post_space *s);

/* Returns one word that tells the user why posts wait, or "" if all is well. */
const char *post_wait_cause(enum post_outcome last, bool is_full,
			    bool disk_fails);
bool post_cause_is_failure(const char *cause);
/* Returns whether the cause is a failure that needs an operator. A busy or
 * absent collector needs none. */
bool post_cause_is_fault(const char *cause);

#endif
