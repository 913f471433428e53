/* Formats values and their warnings for the commands, the library and HTTP. */
#ifndef DELIVERY_VALUE_FORMAT_H
#define DELIVERY_VALUE_FORMAT_H

#include "wire/record.h"

#define UNSAVED_WARNING                                                    \
	"not on this machine's disk, which cannot be written; a neighbor " \
	"has it"
#define CLOCK_WARNING \
	"this machine's clock is over a minute off from all its neighbors"

#define STALE_WARNING                                                   \
	"the data may be stale: the table has refused values of other " \
	"machines; raise [store] max_values and reload"

/* Returns the warning that a successful request needs, or NULL. */
const char *value_warning(const struct value_result *r);

/* Returns the data of the first record, if there is one. */
struct bytes value_data(struct bytes records);
/* Appends a line: a JSON object, or the key and its escaped data. */
void value_format(struct buf *b, const struct record *r, bool json);
/* Appends data for a terminal: keeps its line breaks, ends the last line, and
 * escapes control characters. */
void value_format_lines(struct buf *b, struct bytes data);
/* Fills `sorted` with a struct record for the last record of each key in `all`,
 * sorted by key, and returns their number. The records point into `all`.
 * Deleted keys are kept only with `deletions`. Sets sorted->failed without
 * memory. */
size_t values_sort(struct bytes all, bool deletions, struct buf *sorted);
/* Appends a line for each key that has data, sorted by key. */
void values_format(struct buf *b, struct bytes all, bool json);
void values_format_with_deletions(struct buf *b, struct bytes all, bool json);
/* Returns the exit status of a command with that result. */
int value_exit_status(enum value_status s);

#endif
