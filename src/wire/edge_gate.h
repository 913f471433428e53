/* Decides what a seed or a full member takes from an edge, whose daemon may be
 * a thief's (docs/rules.md, R35).
 *
 * One table has a row for each type of frame, and a rule for each place where
 * that frame counts. A frame without a rule is refused. A rule refuses a frame
 * that names another machine as its sender, and erases the fields in which an
 * edge is not believed. talk_recv applies the table to conversations, and the
 * reader to links, so no handler sees a frame that has not passed.
 *
 * Three kinds of content are judged where they are decoded: the records of a
 * Values frame by edge_may_write_key, a file's content by edge_may_read_key
 * (both in wire/key_scope.h), and a Query by edge_gate_query. Pure. */
#ifndef WIRE_EDGE_GATE_H
#define WIRE_EDGE_GATE_H

#include "base/edge.h"
#include "wire/message.h"

enum edge_place {
	EDGE_AT_SEED,  /* on a connection that the edge has opened to a seed */
	EDGE_AT_DOOR,  /* on one that it has opened to a full member */
	EDGE_ON_LINK,  /* on its link, also after a Bye */
	EDGE_IN_REPLY, /* on a connection that a seed or full member has opened
			*/
	EDGE_PLACES
};

/* Judges a frame that has arrived under a key with the bond `b`, and may erase
 * fields of it. Returns NULL if the frame counts, and otherwise a static text
 * for the log. From a full member, only a claim of an edge's address is
 * refused. */
const char *edge_gate_frame(const struct edge_bond *b, enum edge_place place,
			    struct message *m);
/* Returns whether the table has a row for this type, even an empty one. */
bool edge_gate_has_row(enum message_type type);
/* Returns whether an edge's frame of this type can count at that place. */
bool edge_gate_has_rule(enum message_type type, enum edge_place place);

/* Judges an edge's Query; `offered` is [security] edge_queries. Returns NULL if
 * the query may run, and otherwise a static text for the edge's user. A batch
 * of posts must also pass edge_gate_sender. */
const char *edge_gate_query(const struct msg_query *q, const char *offered);
/* Judges the machine's name in an edge's batch of posts, with the same result
 * as edge_gate_query. */
const char *edge_gate_sender(const struct edge_bond *b, const char *machine);

#endif
