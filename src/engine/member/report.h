/* The commands that the prompt and the library share. Any thread that holds no
 * lock. */
#ifndef MEMBER_REPORT_H
#define MEMBER_REPORT_H

#include "io/admin/prompt.h"
#include "io/log/figures.h"
#include "engine/member/member.h"
#include "engine/roster/snapshot.h"

/* Handlers for a table of struct prompt_command. The context is a struct
 * member, or a struct that begins with one. */
int report_peers(void *member, const struct prompt_request *q, struct buf *b);
int report_members(void *member, const struct prompt_request *q, struct buf *b);
int report_status(void *member, const struct prompt_request *q, struct buf *b);
/* Prints only the keys of the status, which needs no traffic. */
int report_keys(void *member, const struct prompt_request *q, struct buf *b);
int report_why(void *member, const struct prompt_request *q, struct buf *b);
/* All figures of `status` and /metrics. */
void report_figures(void *member, struct figures *f);

/* Returns the options with which this member asks the seeds for the list. */
struct snapshot_options report_snapshot_options(const struct member *me);
/* Returns the member list if the answer goes to a terminal and a seed responds
 * in time; otherwise an empty list. */
struct snapshot report_names(const struct member *me,
			     const struct prompt_request *q);
/* Appends the answer of `members`, frees the list, and returns PROMPT_DONE. */
int report_list(struct snapshot *list, bool json, struct buf *out);
/* Appends the time as HH:MM:SS. */
void report_time(struct buf *b, int64_t wall_ms);

#endif
