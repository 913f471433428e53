/* Publishing: user bytes -> a numbered, encoded message -> the hub. One
 * publisher at a time (publish_mu). Any thread that holds no lock. */
#ifndef MEMBER_PUBLISHER_H
#define MEMBER_PUBLISHER_H

#include "core/stream.h"
#include "engine/member/member.h"

#define PUBLISH_MAX 704 /* lines at a time: a full read of 256-byte lines */

struct line {
	const void *text;
	size_t bytes;
	struct plain_text topic; /* without a topic_fault; n is 0: none */
	bool encoded; /* as in struct msg_message; such a line cannot be signed
		       */
	int64_t ttl_ms;  /* 0: none */
	int64_t time_ms; /* when it was published, since 1970; 0: now */
};

/* Returns the line that publishes this Message anew, with the same expiry. */
static inline struct line publisher_line(const struct msg_message *m)
{
	return (struct line){ .text = m->data,
			      .bytes = m->data_bytes,
			      .topic = m->topic,
			      .encoded = m->encoded,
			      .ttl_ms = m->ttl_ms,
			      .time_ms = m->ttl_ms != 0 ? m->time_ms : 0 };
}

/* Counts and logs that a program on this edge has tried to publish. */
void publisher_note_refusal(struct member *me);
/* On an edge, notes a refusal and returns ERR_READ_ONLY, as each function that
 * publishes does. */
enum err MUST_CHECK publisher_check(struct member *me);

/* *said is the message. ERR_TOO_LONG: more than [gossip] max_data.
 * ERR_STOPPED: not sent, the peer is ending. ERR_FULL: see publisher_is_full.
 * ERR_NOMEM. wait: as long as neighbors are far behind, at most [gossip]
 * publish_wait. */
enum err MUST_CHECK publisher_send(struct member *me, const struct line *line,
				   bool wait, struct range *said);
/* The same of up to PUBLISH_MAX messages at once, in that order, with a wait
 * after them: what costs as much for many as for one is done once. Of an error
 * the first of them are sent all the same, as many as *said has. */
enum err MUST_CHECK publisher_send_lines(struct member *me,
					 const struct line *lines, size_t n,
					 bool wait, struct range *said);

/* A local client for which messages are published. */
struct proxy {
	/* Hears their numbers first, under publish_mu, and the id of the
	 * journal that will commit them, or 0. If that fails it is called
	 * again, with neither. False: publish nothing. May be NULL. */
	bool (*numbered)(void *ctx, const struct range *numbers,
			 uint64_t journal);
	void *ctx;
	bool is_news; /* to the member's subscriptions */
	bool defers;  /* send before the commit, and ask for no answer yet */
	struct hash *ids; /* receives those of the sent messages; or NULL */
};

/* Like publisher_send_lines without a wait. ERR_REFUSED: the numbers are void.
 */
enum err MUST_CHECK publisher_send_for(struct member *me,
				       const struct proxy *proxy,
				       const struct line *lines, size_t n,
				       struct range *said);

/* Restores a deferred message of an earlier run from a client's copy, under its
 * original identity. On ERR_OK the store has it, or has evicted it.
 * Otherwise ERR_NOMEM, or the errors of node_check_copy. */
enum err publisher_restore(struct member *me, const struct msg_message *copy);

/* Puts a line into a Message, whose time is now_ms unless the line has one. */
void publisher_fill(struct msg_message *m, const struct line *l,
		    int64_t now_ms);
/* About what these count for in the store. */
uint64_t publisher_weight(const struct line *lines, size_t n);
/* A neighbor that fell behind fetches from this store, which may hold the only
 * copy. So a publisher waits while more than half a store is unconfirmed. */
bool publisher_is_ahead(const struct config *c, uint64_t messages,
			uint64_t weight);
/* The same limit for all that a journal holds unacknowledged. */
bool publisher_is_full(const struct member *me, const struct outlook *o);
/* Publishes the messages of hub_take_clashed again. */
void publisher_repeat_clashed(struct member *me);

#endif
