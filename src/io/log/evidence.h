/* What speaks for and against other peers: the answer to "why was it declared
 * dead". For each address the last lines, in memory only.
 *
 * Bounded: EVIDENCE_LINES of EVIDENCE_TEXT_MAX bytes about each of so many
 * addresses; then the one that was noted least recently is forgotten, machines
 * last. A line that repeats an older one takes its place and counts. Memory is
 * taken as lines come, 2 KB an address at most.
 *
 * Any thread, also with other locks held: evidence.mu is a leaf. Made for what
 * happens to links, not to messages: a note formats a text. A NULL evidence is
 * valid and knows nothing.
 */
#ifndef IO_EVIDENCE_H
#define IO_EVIDENCE_H

#include "base/addr.h"
#include "base/buf.h"

#define EVIDENCE_LINES 16
#define EVIDENCE_TEXT_MAX 100 /* bytes; more is cut and ends in "..." */

struct evidence;

struct evidence *evidence_new(size_t addrs_max); /* NULL: no memory */
void evidence_free(struct evidence *e);

/* Without memory the line is dropped. Text from the network may be in it. */
void evidence_note(struct evidence *e, const struct addr *about,
		   const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Notes the name of the peer at that address, which may be empty. */
void evidence_name(struct evidence *e, const struct addr *about,
		   const char *name);
/* Marks the address as that of a daemon, which outlasts short-lived peers. */
void evidence_mark_machine(struct evidence *e, const struct addr *about);
/* Reads an address, or finds the one that a name was last noted for. */
bool evidence_resolve(struct evidence *e, const char *text, size_t n,
		      struct addr *out);

/* Oldest first, ended by a newline: a line each, wall time and text, or one
 * JSON object {"address", "evidence": [{"time", "text", "count", "since"}]}.
 * Harmless for a terminal. False: nothing is known, nothing was written. */
bool evidence_print(struct evidence *e, const struct addr *about, bool json,
		    struct buf *out);
/* The command `why ADDRESS`: the same, or a line that says that there is
 * nothing, or no address. Returns an exit status. */
int evidence_ask(struct evidence *e, const char *address, size_t n, bool json,
		 struct buf *out);

#endif
