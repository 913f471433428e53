/* --query and --confirm, and the parts of them that --applied uses. Main
 * thread. An int is an exit status. */
#ifndef PEER_CMD_QUERY_H
#define PEER_CMD_QUERY_H

#include "io/settings/options.h"
#include "engine/query/sheet.h"

/* After the sender has left the network. */
int command_confirm(struct options *o, const struct published *sent);

/* Fills in the parts of a request that come from the options. */
void query_describe(const struct options *o, struct request *q);
/* Runs one round, directly or through the daemon, into an empty sheet. Its
 * notes have the reason for a failure. */
int query_round(const struct options *o, struct request *q, struct sheet *out);
/* Replaces the progress line, if stderr is a terminal that can erase it. */
void query_show(const char *text);
/* Returns the end of a summary that says where a write goes. */
const char *query_spread_note(const struct options *o);
/* Prints and frees both texts. Returns the status, unless stdout has failed. */
int query_finish(int status, struct buf *lines, struct buf *summary);
/* A round_progress. */
void query_progress(struct buf *lines, const char *text);
/* Runs a query or waits for receipts, prints the results, and returns the exit
 * status. */
int query_ask(struct options *o, struct request *q);

#endif
