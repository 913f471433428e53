/* The outcomes of a request for one member, and the pure functions that derive
 * them from the member's reply (a View frame). */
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
	bool pending; /* Asking the member again may change the outcome. */
};

/* Returns the outcome of --applied for the write `stamp`, or for all keys if
 * that is NULL. `listed` is the member that should have answered; `selected`
 * says that --tag or --machine chose it. */
struct judgement outcome_for_applied(const struct msg_view *v,
				     const struct record *stamp,
				     const struct member_record *listed,
				     bool selected);
/* Returns the outcome of --confirm for one write, if the request includes a
 * file. */
struct judgement outcome_for_stored_file(const struct msg_view *v,
					 const struct record *stamp,
					 const struct member_record *listed);
/* Returns the outcome of --confirm for the message or write that `look` asked
 * about. `machine` says that the listed member has the name and address of a
 * known machine. */
struct judgement outcome_for_receipt(const struct msg_view *v,
				     const struct msg_look *look,
				     const struct member_record *listed,
				     bool machine);
const char *outcome_to_word(enum outcome o);
/* Parses an outcome's word; OUTCOME_UNKNOWN if none matches. The ambiguous
 * "no-hook" and "skipped" give OUTCOME_NO_HOOK and OUTCOME_SKIPPED. */
enum outcome outcome_from_word(const char *word);

#endif
