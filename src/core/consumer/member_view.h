/* The members that a consumer has been told about, one for each address. Turns
 * lists and changes into the joins and deaths that the consumer lacks. Pure.
 * Zero-initialize it and set `emit` and `ctx`. */
#ifndef CORE_MEMBER_VIEW_H
#define CORE_MEMBER_VIEW_H

#include "wire/message.h"

struct view_entry;

struct member_view {
	/* Returns false if the consumer cannot take the event. The view then
	 * stays as it is, and the next list emits the event again. */
	bool (*emit)(void *ctx, const struct member_record *m);
	void *ctx;
	struct view_entry *table;
};

void member_view_free(struct member_view *v);
/* Enters a saved record without an event. MEMBER_REPORTED: the consumer may or
 * may not know the member, so either a join or a death is news. Returns false
 * when out of memory. */
bool member_view_restore(struct member_view *v, const struct member_record *m);
/* Emits every entry as a record for member_view_restore. */
void member_view_dump(const struct member_view *v);
/* Emits a join or a death, unless the consumer knows it. */
void member_view_apply(struct member_view *v, const struct member_record *m);

/* To compare with a complete list: unmark, mark each of its members, and sweep.
 * The sweep emits a death for entries that neither were marked nor joined. */
void member_view_unmark(struct member_view *v);
void member_view_mark(struct member_view *v, const struct identity *id);
void member_view_sweep(struct member_view *v);

#endif
