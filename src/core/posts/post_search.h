/* The search for the posts of a batch that a handler cannot store: whom a
 * failure blames, what to offer next, and when other senders get the handler
 * (docs/databases.md). Pure. */
#ifndef CORE_POST_SEARCH_H
#define CORE_POST_SEARCH_H

#include "wire/post_batch.h"

#define POST_SUSPECTS_MAX 64
#define POST_SUSPECT_MS \
	900000 /* outlasts a hang, a rest and a sender's pause */
/* After this much of the handler's time, the sender is answered. It then sends
 * the rest of its batch again, so a shorter time would cost it traffic. */
#define POST_SEARCH_MS 10000
#define POST_TURN_MS 250 /* the shortest turn of a search; not tuned */

enum post_blame { BLAME_DATA, BLAME_HANDLER, BLAME_UNKNOWN };

/* The posts on which one handler has failed alone, for an unknown reason.
 * Zero-initialize it. */
struct post_suspects {
	struct post_suspect {
		struct post_mark after;
		int64_t since_ms, kept_until_ms;
	} posts[POST_SUSPECTS_MAX];
	/* One of them was set aside, and nothing has been stored since, so the
	 * handler's database may be down. */
	bool doubts_handler;
};

struct post_search {
	struct post_suspects *suspects;
	int64_t retry_for_ms; /* 0: nothing is set aside */
	/* its `after` is the mark that has been reached */
	struct post_batch rest;
	bool has_gap;  /* before the first post of the rest */
	size_t span;   /* one of so many next posts has failed; or 0 */
	size_t step;   /* the size of an offer otherwise */
	size_t streak; /* posts stored since one was set aside */
	/* the rest when the handler timed out; or empty */
	struct post_batch hung;
	bool has_moved;   /* a post has been stored or set aside */
	int64_t spent_ms; /* in its earlier turns */
};

/* How the handler has ended on an offer. */
struct post_trial {
	size_t stored;
	enum post_blame blame;
	int64_t began_ms, ended_ms;
};

enum post_next {
	SEARCH_OFFER,
	SEARCH_SET_ASIDE,
	SEARCH_PAUSE, /* the next offer comes after the senders that wait */
	SEARCH_END
};

/* status: a command's exit status, or a socket's HTTP status; 0 for none. */
enum post_blame post_blame(enum answer_verdict failure, bool is_socket,
			   int status);
/* Returns for how many of the first posts the output begins with receipts. */
size_t post_count_receipts(const struct post_batch *offer, struct bytes output);

struct post_search post_search_begin(const struct post_batch *b, bool has_gap,
				     struct post_suspects *suspects,
				     int64_t retry_for_ms);
struct post_batch post_search_offer(const struct post_search *s);
enum post_next post_search_judge(struct post_search *s, struct post_trial t);
/* Passes the post of SEARCH_SET_ASIDE, once that is on the disk. */
enum post_next post_search_skip(struct post_search *s, enum post_blame blame);
/* Decides whether the next offer comes now, in a later turn, or never. This
 * turn has lasted turn_ms, and has followed a run of rival_ms for another
 * sender. */
enum post_next post_search_pace(struct post_search *s, int64_t turn_ms,
				int64_t rival_ms);

#endif
