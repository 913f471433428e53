/* The record that says that a machine belongs to the network. Its data is the
 * machine's address, a blank, and its tags (docs/protocol.md). Pure. */
#ifndef WIRE_MACHINE_H
#define WIRE_MACHINE_H

#include "wire/record.h"

/* A daemon's list of machines also has the total of its table, as the data of a
 * record with this key. Its version is the daemon's incarnation, and its writer
 * the daemon's address; before 0.10.0 that is empty. */
#define MACHINES_TOTAL "total"

struct machine_key {
	char s[1 + ABOUT_NAME_MAX + 1];
};

struct machine_data {
	char s[ADDR_TEXT_MAX + 1 + ABOUT_TAGS_MAX];
};

struct machine_key machine_key(const char *name);
struct machine_data machine_data(const struct addr *address, const char *tags);
/* Takes the next machine off a sequence of records, as MEMBER_ABSENT. Skips
 * deletions and unreadable data. Returns false at the end. */
bool machine_next(struct bytes *rest, struct member_record *out);
/* Returns that record, or one without data. */
struct record machines_total(struct bytes records);
/* Returns whether that record is from this run. Two machines can start in the
 * same millisecond, so the incarnation alone does not tell. */
bool machines_total_is_from(const struct record *total,
			    const struct identity *id);
/* Finds the machine of that name, and returns whether there is one. */
bool machine_find(struct bytes records, const char *name,
		  struct member_record *out);
/* Returns whether the records have a machine of that name. */
bool machine_is_known(struct bytes records, const char *name);

#endif
