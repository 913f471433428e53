/* The inspection commands, such as `status` and `peers`, that the interactive
 * prompt and the library share. Any thread that holds no lock may call them. */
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
/* Prints only the part of `status` about network keys, which needs no network
 * traffic. */
int report_keys(void *member, const struct prompt_request *q, struct buf *b);
int report_why(void *member, const struct prompt_request *q, struct buf *b);
/* Adds all metrics of `status` and /metrics to `f`. */
void report_figures(void *member, struct figures *f);

/* Returns the options with which this member fetches the member list from the
 * seeds. */
struct snapshot_options report_snapshot_options(const struct member *me);
/* Fetches the member list, to show names beside addresses. The list is empty
 * unless the output goes to a terminal and a seed responds in time. */
struct snapshot report_names(const struct member *me,
			     const struct prompt_request *q);
/* Appends the output of the `members` command, frees the list, and returns
 * PROMPT_DONE. */
int report_list(struct snapshot *list, bool json, struct buf *out);
/* Appends the time as HH:MM:SS. */
void report_time(struct buf *b, int64_t wall_ms);

#endif
