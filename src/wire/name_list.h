/* The text that reserves names for identities (docs/formats.md). Pure. */
#ifndef WIRE_NAME_LIST_H
#define WIRE_NAME_LIST_H

#include "base/buf.h"

#define NAME_LIST_MAX (1 << 20) /* bytes */
#define NAME_LIST_BUCKETS 256

enum name_claim {
	NAME_OPEN,    /* no line has the name */
	NAME_PROVEN,  /* a line has the name and the key */
	NAME_UNPROVEN /* lines have only other keys, or the list has a fault */
};

struct name_list {
	struct buf entries;
	size_t count;
	uint32_t latest[NAME_LIST_BUCKETS]; /* entries, counted from 1 */
	const char *fault;                  /* or NULL */
	unsigned line; /* of the fault; 0: the whole text */
};

/* The result points into the text. */
struct name_list name_list_parse(const char *text, size_t n);
void name_list_free(struct name_list *l);
/* A key is in base64, or empty. */
enum name_claim name_list_claim(const struct name_list *l, const char *name,
				const char *key);
bool name_list_has_key(const struct name_list *l, const char *key);

#endif
