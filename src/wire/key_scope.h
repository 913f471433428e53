/* Says from the text of a key alone which machine the key belongs to. That
 * decides what an edge may write, and what it gets (docs/rules.md, R35). Pure.
 */
#ifndef WIRE_KEY_SCOPE_H
#define WIRE_KEY_SCOPE_H

#include "base/edge.h"

struct plain_text;

#define DEPLOY_SPACE "seedpeer.deploy."
/* The prefixes of an agent's keys (docs/formats.md). TARGET is one word of the
 * key, and LANE is two.
 *   KEY_RESULT, KEY_HAD, KEY_TRIES   are followed by TARGET.MACHINE
 *   KEY_ANSWER                       by LANE.MACHINE
 *   all others                       by MACHINE */
#define KEY_RESULT DEPLOY_SPACE "result."
#define KEY_AGENT DEPLOY_SPACE "agent."
#define KEY_REPORT DEPLOY_SPACE "machine."
#define KEY_PROGRESS DEPLOY_SPACE "progress."
#define KEY_READY DEPLOY_SPACE "ready."
#define KEY_HAD DEPLOY_SPACE "had."
#define KEY_BOOTS DEPLOY_SPACE "boots."
#define KEY_FORGETS DEPLOY_SPACE "forgets."
#define KEY_TRIES DEPLOY_SPACE "tries."
#define KEY_ANSWER DEPLOY_SPACE "answer."
/* The prefix of the values and files that are meant for one machine. MACHINE
 * follows, and ends at a dot or a slash. */
#define EDGE_SPACE "seedpeer.edge."

/* The longest word with which each of an agent's keys fits in 255 bytes. */
#define MACHINE_WORD_MAX 168

/* A machine's name as one word of a key. */
struct machine_word {
	char s[MACHINE_WORD_MAX + 1];
};

enum key_kind {
	KEY_KIND_COMMON,
	KEY_KIND_MACHINE_RECORD, /* the machine writes it, and all get it */
	KEY_KIND_AGENT,          /* the machine writes it, and it is private */
	KEY_KIND_ADDRESSED,      /* only full members write it; it is private */
};

struct key_scope {
	enum key_kind kind;
	struct edge_id machine; /* all zeros for KEY_KIND_COMMON */
};

static inline bool key_kind_is_private(enum key_kind kind)
{
	return kind == KEY_KIND_AGENT || kind == KEY_KIND_ADDRESSED;
}

static inline bool key_kind_is_written_by_machine(enum key_kind kind)
{
	return kind == KEY_KIND_MACHINE_RECORD || kind == KEY_KIND_AGENT;
}

/* Writes each byte outside A-Za-z0-9_- as =XX. If that is too long, the word is
 * == and the name's hash. */
struct machine_word machine_word(const char *name);
/* Takes the key of a value, a file or a machine record. */
struct key_scope key_scope_of(struct plain_text key);
/* Returns whether the key is private to some machine. Of all edges, only that
 * machine gets it. Full members have all keys. */
bool key_is_private(struct plain_text key);
/* Returns whether the key is private to no machine, or to this edge. */
bool edge_may_read_key(const struct edge_id *edge, struct plain_text key);
/* Returns whether the key is private to a machine with another name. */
bool key_is_private_to_another(const char *key, const char *name);
/* Returns whether the key is that of the edge's machine record, or one of its
 * agent's. */
bool edge_may_write_key(const struct edge_id *edge, struct plain_text key);

#endif
