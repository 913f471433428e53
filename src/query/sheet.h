/* A sheet has the results of one round, for a command that runs several and
 * decides by itself: --applied and --batch. They pass as text, so that a round
 * is the same whether the command runs it or the daemon relays it. Pure.
 *
 * The first line is SHEET_COMPLETE or SHEET_PARTIAL. Each further one has,
 * with tabs between them: the result, whether it is settled (0 or 1, then "d"
 * if it is doubtful, "k" for `not_kept`, and optionally " PASSED LIST_MS HELD
 * SIZE MARK"), the incarnation, the address, the name and tags, the line for
 * stdout, and optionally the lines for a terminal.
 * SHEET_UNEQUAL or SHEET_UNCOVERED may follow. */
#ifndef QUERY_SHEET_H
#define QUERY_SHEET_H

#include "query/print.h"

#define SHEET_COMPLETE "complete"
#define SHEET_PARTIAL "partial" /* the list may lack members */
#define SHEET_UNEQUAL "unequal" /* some member may lack a value */
#define SHEET_UNCOVERED "uncovered" /* no member has applied some key */

struct sheet_row {
	struct member_record member;
	char word[24];
	bool settled; /* waiting would not change it */
	bool doubtful; /* it is gone, and may have been a pipeline */
	bool twin;     /* another live daemon has had its name */
	size_t passed; /* keys before the first pending one */
	bool not_kept; /* it is skipped, but no pipeline */
	struct fetched fetched;
	char *line;   /* owned; NULL: it has only the member and the word */
};

/* Zero-initialize it. */
struct sheet {
	struct sheet_row *rows; /* sorted by name */
	size_t count;
	bool partial, unequal, uncovered;
	bool progressed; /* a file has, since the rows that it has inherited */
	int list_ms; /* the time that the member list took; 0: unknown */
	struct buf notes; /* the end of the summary; or why the round failed */
};

enum sheet_verdict { SHEET_MET, SHEET_FAILED, SHEET_OPEN };

/* Appends the row of a result. */
void sheet_write(const struct result *r, const struct request *q,
		 struct columns c, struct buf *out);
/* Parses the text, which it changes, into an empty sheet. */
bool MUST_CHECK sheet_read(struct sheet *s, char *text);
/* Adds the members of earlier rows that have left the list, so that leaving is
 * no way to succeed. Returns false when out of memory. */
bool MUST_CHECK sheet_keep_missing(struct sheet *s, const struct request *q,
				   const struct sheet_row *earlier, size_t n);
/* Appends the members whose rows are not settled to the text of a group. */
void sheet_group_open(const struct sheet *s, struct buf *group);
/* Returns the `passed` of the member's row from that text, or else 0. */
size_t sheet_group_passed(const char *group, const struct member_record *m);
/* Adds the settled rows of an earlier sheet, after a round of that group. */
bool MUST_CHECK sheet_keep_settled(struct sheet *s,
				   const struct sheet *earlier);
/* Returns NULL if the results of a ping show that the member of that row is
 * back as a new run, and otherwise its result for --await-restart. */
const char *sheet_judge_restart(const struct sheet *pings,
				const struct sheet_row *before);
struct tally sheet_tally(const struct sheet *s, const struct request *q);
/* Returns whether waiting would change no row. */
bool sheet_is_settled(const struct sheet *s);
/* Decides the exit status. SHEET_OPEN is a failure that waiting may resolve. */
enum sheet_verdict sheet_judge(const struct sheet *s, const struct request *q);
/* Appends the lines for stdout. The columns fit all members of `whole`. */
void sheet_print(const struct sheet *s, const struct sheet *whole,
		 const struct request *q, bool terminal, struct buf *out);
void sheet_free(struct sheet *s);

#endif
