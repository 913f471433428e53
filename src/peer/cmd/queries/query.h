/* The commands that ask members: --query (run_query.c), --confirm, and
 * --applied (applied.c). engine/query/request.h describes the machinery.
 *
 * A command builds a request from its options, and reads the known machines
 * from the local daemon. It then asks the members itself, or has the daemon ask
 * them if it lacks the network key or a required identity. Results go to
 * stdout, and progress and the summary to stderr. A failed confirmation undoes
 * nothing: the message or write goes on spreading.
 *
 * These functions run in the main thread. A returned int is an exit status. */
#ifndef PEER_CMD_QUERY_H
#define PEER_CMD_QUERY_H

#include "io/settings/options.h"
#include "engine/query/results.h"

/* Waits for the receipts of the messages in `sent`. Call it after the sender
 * has left the network. */
int command_confirm(struct options *o, const struct published *sent);

/* Fills in the parts of a request that come from the options. */
void query_request_from_options(const struct options *o, struct request *q);
/* Runs one round, directly or through the daemon, and stores the results in the
 * empty table *out. On failure, out->notes has the reason. */
int query_round(const struct options *o, struct request *q,
		struct result_table *out);
/* Replaces the progress line, if stderr is a terminal that can erase it. */
void query_show_progress_line(const char *text);
/* Returns a remark for the summary line: a write goes to all machines, not only
 * to those that were asked. */
const char *query_replication_notice(const struct options *o);
/* Prints `lines` to stdout and `summary` to stderr, and frees both. Returns
 * `status`, or EXIT_OUTPUT if stdout has failed. */
int query_finish(int status, struct buf *lines, struct buf *summary);
/* Prints and empties `lines`, and shows `text` as the new progress line. */
void query_print_progress(struct buf *lines, const char *text);
/* Runs a query or waits for receipts, prints the results, and returns the exit
 * status. */
int query_run_and_print(struct options *o, struct request *q);

#endif
