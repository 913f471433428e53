/* Decides what a member's View means for --applied, and for --confirm of files.
 * Pure. */
#ifndef QUERY_OUTCOME_H
#define QUERY_OUTCOME_H

#include "wire/record.h"

/* Of several keys, the highest outcome is the member's result. */
enum outcome {
	OUTCOME_NO_HOOK,
	OUTCOME_STORED,
	OUTCOME_NOT_KEPT,
	OUTCOME_APPLIED,
	OUTCOME_LACKS_HOOK, /* although the member was selected */
	OUTCOME_RUNNING,
	OUTCOME_WAITING,
	OUTCOME_UNCONFIRMED,
	OUTCOME_FETCHING,
	OUTCOME_NO_ROOM,
	OUTCOME_REPLACED,
	OUTCOME_FAILED,
	/* These are the same for all keys: */
	OUTCOME_SKIPPED,
	OUTCOME_UNSUPPORTED,
	OUTCOME_UNREACHABLE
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
/* Returns whether a member of another name has taken the address, and is not
 * the listed one renamed. Its receipt for a message or value does not count. */
bool outcome_is_of_other(const struct msg_view *v,
			 const struct member_record *listed);
const char *outcome_word(enum outcome o);

#endif
