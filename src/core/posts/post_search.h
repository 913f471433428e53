/* Finds the posts of a batch that a handler cannot store, by offering it ever
 * smaller parts. Decides whether a failure is due to the data or the handler,
 * and when other senders get a turn (docs/databases.md). No I/O. */
#ifndef CORE_POST_SEARCH_H
#define CORE_POST_SEARCH_H

#include "wire/post_batch.h"

#define POST_SUSPECTS_MAX 64
/* How long a failing post is remembered: longer than a handler's hang,
 * POST_REST_MS and the sender's retry delay together. */
#define POST_SUSPECT_MS 900000
/* A search ends after using the handler for this long. The sender then sends
 * the rest of its batch again, so a shorter limit would cost traffic. */
#define POST_SEARCH_MS 10000
/* A search may keep the handler for at least this long per turn. Not tuned. */
#define POST_TURN_MS 250

enum post_blame { BLAME_DATA, BLAME_HANDLER, BLAME_UNKNOWN };

/* Posts on which a handler has failed for an unknown reason, although each was
 * offered alone. Zero-initialize it. */
struct post_suspects {
	struct post_suspect {
		struct post_mark after;
		int64_t since_ms, kept_until_ms;
	} posts[POST_SUSPECTS_MAX];
	/* A suspect post was rejected, and no post has been stored since. The
	 * handler's database may be down, so no more suspects are rejected. */
	bool doubts_handler;
};

struct post_search {
	struct post_suspects *suspects;
	/* How long a post that fails for an unknown reason is retried before it
	 * is rejected. With 0, no post is ever rejected. */
	int64_t retry_for_ms;
	/* The unhandled part of the batch; rest.after is the last post done. */
	struct post_batch rest;
	bool has_gap; /* posts are missing before the first post of `rest` */
	/* A bad post is among the next `span` posts; 0 if none is known. */
	size_t span;
	size_t step;   /* how many posts to offer while no bad post is known */
	size_t streak; /* the posts stored since the last rejected post */
	/* The posts that were left when the handler timed out, if it did. */
	struct post_batch hung;
	bool has_moved;   /* at least one post has been stored or rejected */
	int64_t spent_ms; /* the total duration of the search's earlier turns */
};

/* The result of running the handler once on a part of a batch. */
struct post_run_result {
	size_t stored;
	enum post_blame blame;
	int64_t began_ms, ended_ms;
};

enum post_next {
	SEARCH_OFFER,
	SEARCH_SET_ASIDE,
	SEARCH_PAUSE, /* let waiting senders use the handler, then continue */
	SEARCH_END
};

/* Decides whether a failure is due to the data or the handler. `status` is a
 * command's exit status or a socket's HTTP status, or 0 if there is none. */
enum post_blame post_blame(enum answer_verdict failure, bool is_socket,
			   int status);
/* Returns how many leading posts of `offer` the handler has confirmed with
 * "seedpeer-stored ID" lines at the start of its output. */
size_t post_count_receipts(const struct post_batch *offer, struct bytes output);

struct post_search post_search_begin(const struct post_batch *b, bool has_gap,
				     struct post_suspects *suspects,
				     int64_t retry_for_ms);
struct post_batch post_search_next_batch(const struct post_search *s);
enum post_next post_search_apply_result(struct post_search *s,
					struct post_run_result t);
/* Skips the rejected post after SEARCH_SET_ASIDE. The caller must first have
 * saved that post on disk. */
enum post_next post_search_skip_rejected(struct post_search *s,
					 enum post_blame blame);
/* Decides whether the search continues now, pauses for other senders, or ends.
 * turn_ms is the length of this turn so far. rival_ms is the longest handler
 * run for another sender that the search has waited for. */
enum post_next post_search_check_time(struct post_search *s, int64_t turn_ms,
				      int64_t rival_ms);

#endif
