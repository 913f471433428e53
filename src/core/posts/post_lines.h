/* Splits data into lines, each of which is to become a post. A "bulk" is the
 * body of an HTTP request with lines=yes. Its sender, a log shipper, can
 * neither repair nor split a refused body, so a bulk's empty lines are ignored,
 * and its overlong lines are skipped. No I/O. */
#ifndef CORE_POST_LINES_H
#define CORE_POST_LINES_H

#include "wire/post_batch.h"

/* The most lines of a bulk, apart from empty ones: 16 MiB in lines of 64
 * bytes. */
#define POST_BULK_LINES_MAX 262144

struct post_lines {
	size_t posts;   /* the lines that fit into a post */
	size_t skipped; /* the lines that are too long for a post */
};

/* Removes the first line from *rest, and returns it without its newline. A
 * carriage return stays in the line. */
struct bytes post_lines_next(struct bytes *rest);
/* Returns whether this line of a bulk becomes a post. */
bool post_lines_is_post(struct bytes line);
/* Stops counting one line beyond POST_BULK_LINES_MAX. */
struct post_lines post_lines_count(struct bytes bulk);

#endif
