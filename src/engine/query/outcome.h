/* The result of a member, and what its View means for it. Pure. */
#ifndef QUERY_OUTCOME_H
#define QUERY_OUTCOME_H

#include "wire/record.h"

enum outcome {
#define OUTCOME(name, word) OUTCOME_##name,
#include "engine/query/outcomes.def"
#undef OUTCOME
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
/* Likewise for --confirm of the message or the write that the Look names.
 * machine: the listed member has the name and address of a known machine. */
struct judgement outcome_judge_receipt(const struct msg_view *v,
				       const struct msg_look *look,
				       const struct member_record *listed,
				       bool machine);
const char *outcome_word(enum outcome o);
/* Of two outcomes with that word, returns the neutral and general one. */
enum outcome outcome_of(const char *word);

#endif
