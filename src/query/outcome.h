/* The result of a member, and what its View means for it. Pure. */
#ifndef QUERY_OUTCOME_H
#define QUERY_OUTCOME_H

#include "wire/record.h"

/* docs/queries.md explains each word. Of several keys, the highest outcome is
 * the member's result. */
enum outcome {
	OUTCOME_NO_HOOK,
	OUTCOME_OK,
	OUTCOME_NOT_KEPT, /* "skipped": a daemon that does not want the file */
	OUTCOME_APPLIED,
	OUTCOME_LACKS_HOOK, /* "no-hook", although the member was selected */
	OUTCOME_RUNNING,
	OUTCOME_WAITING,
	OUTCOME_UNCONFIRMED,
	OUTCOME_FETCHING,
	OUTCOME_NO_ROOM,
	OUTCOME_REPLACED,
	OUTCOME_FAILED,
	/* These are the same for all keys: */
	OUTCOME_SKIPPED, /* it is no daemon, or for messages no recipient */
	OUTCOME_UNSUPPORTED,
	OUTCOME_UNREACHABLE,
	OUTCOME_ABSENT,
	OUTCOME_RESTARTED,
	/* Only queries have these: */
	OUTCOME_NO_HANDLER,
	OUTCOME_BUSY,
	OUTCOME_EXPIRED,
	OUTCOME_REFUSED,
	OUTCOME_TIMEOUT,
	OUTCOME_DISCONNECTED,
	OUTCOME_NOT_STARTED,
	OUTCOME_NOT_RESTARTED,
	OUTCOME_NOT_RETURNED,
	OUTCOME_UNKNOWN /* a word of a newer daemon */
};

struct judgement {
	enum outcome outcome;
	bool pending; /* asking again may change it */
};

/* Judges the view for the record with that stamp, or for all keys if it is
 * NULL. `listed` is the member that should have answered; `selected` says that
 * --tag or --machine selected it. */
struct judgement outcome_judge(const struct msg_view *v,
			       const struct record *stamp,
			       const struct member_record *listed,
			       bool selected);
/* Likewise for --confirm of writes that include a file. */
struct judgement outcome_judge_stored(const struct msg_view *v,
				      const struct record *stamp,
				      const struct member_record *listed);
/* Likewise for --confirm of the message or the write that the Look names. */
struct judgement outcome_judge_receipt(const struct msg_view *v,
				       const struct msg_look *look,
				       const struct member_record *listed);
const char *outcome_word(enum outcome o);
/* Of two outcomes with that word, returns the neutral and general one. */
enum outcome outcome_of(const char *word);

#endif
