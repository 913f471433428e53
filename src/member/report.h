/* The answers of a member to `peers` and `status`. Any thread that holds no
 * lock. */
#ifndef MEMBER_REPORT_H
#define MEMBER_REPORT_H

#include "io/log/figures.h"
#include "member/member.h"
#include "roster/snapshot.h"

/* HH:MM:SS */
void report_time(struct buf *b, int64_t wall_ms);
/* A line for each neighbor. names: for the text form; or NULL. */
void report_peers(struct member *me, bool json, const struct snapshot *names,
		  struct buf *b);
/* dropped: messages that the observer had no room for. */
void report_figures(struct member *me, int64_t started_ms, uint64_t dropped,
		    struct figures *f);
/* The group that ends a status, after the program's own figures. */
void report_rejected(struct member *me, struct figures *f);

#endif
