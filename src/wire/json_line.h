/* Reads the objects that `peer --json` writes for messages and values. Pure. */
#ifndef WIRE_JSON_LINE_H
#define WIRE_JSON_LINE_H

#include "wire/record.h"

/* The longest line for so much data: all of it escaped, and the other fields.
 */
#define JSON_LINE_MAX(data_max) (6 * (size_t)(data_max) + 4096)

#define JSON_TTL_MAX 40

/* Decodes the data and the topic into the line itself, and points *out to them.
 * `ttl` receives the TTL as a duration for the caller to parse, or "".
 * ERR_NOT_FOUND: it reports a gap or missed messages. ERR_SYNTAX, with a static
 * *why.
 */
enum err MUST_CHECK json_line_read(char *line, size_t n,
				   struct msg_message *out,
				   char ttl[JSON_TTL_MAX], const char **why);
/* Appends an object of --values as a record without version and writer. Returns
 * NULL, or why it is invalid; its key, if any, is then appended to *bad_key,
 * escaped for a terminal. Sets *has_ttl if it has one, which is ignored. */
const char *json_line_read_value(const char *line, size_t n,
				 struct buf *records, bool *has_ttl,
				 struct buf *bad_key);

#endif
