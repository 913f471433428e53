/* Parses the list of reserved names. Each line binds a machine's name to a
 * public key that may use it (docs/formats.md). Pure. */
#ifndef WIRE_NAME_LIST_H
#define WIRE_NAME_LIST_H

#include "base/buf.h"

#define NAME_LIST_MAX (1 << 20) /* the largest list, in bytes */
#define NAME_LIST_BUCKETS 256

enum name_claim {
	NAME_OPEN,   /* the name is not reserved */
	NAME_PROVEN, /* the name is reserved for this public key */
	/* The name is reserved for other keys, or the list is invalid. */
	NAME_UNPROVEN
};

struct name_list {
	struct buf entries;
	size_t count;
	/* The head of each hash chain, as an index into `entries` plus 1; 0 if
	 * empty. */
	uint32_t latest[NAME_LIST_BUCKETS];
	const char *fault; /* why the list is invalid, or NULL */
	/* The line number of the error; 0 if it concerns the whole text. */
	unsigned line;
};

/* Parses the list. The result points into `text`, which must outlive it. */
struct name_list name_list_parse(const char *text, size_t n);
void name_list_free(struct name_list *l);
/* Returns whether `name` is reserved, and if so, whether for `key`. `key` is a
 * public key in base64, or empty. */
enum name_claim name_list_check_reservation(const struct name_list *l,
					    const char *name, const char *key);
bool name_list_has_key(const struct name_list *l, const char *key);

#endif
