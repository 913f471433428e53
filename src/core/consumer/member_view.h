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
/* Loads a saved record without emitting an event. With the state
 * MEMBER_REPORTED it is unknown what the consumer was told, so the next join or
 * death is emitted either way. Returns false when out of memory. */
bool member_view_restore(struct member_view *v, const struct member_record *m);
/* Returns whether the view has this run of the member in this state. */
bool member_view_has(const struct member_view *v,
		     const struct member_record *m);
/* Emits every entry as a record for member_view_restore. */
void member_view_dump(const struct member_view *v);
/* Emits the member's join or death, unless the consumer was already told. */
void member_view_apply(struct member_view *v, const struct member_record *m);

/* To reconcile the view with a complete list: call member_view_unmark, mark
 * each listed member, and sweep. The sweep emits a death for each entry that
 * was neither marked nor has joined meanwhile. */
void member_view_unmark(struct member_view *v);
void member_view_mark(struct member_view *v, const struct identity *id);
void member_view_sweep(struct member_view *v);

#endif
