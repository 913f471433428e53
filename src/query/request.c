#include "query/request.h"

#include "core/consumer/replay.h"

#include <stdio.h>
#include <string.h>

void published_add(struct published *p, const struct range *r, bool as_member)
{
	mutex_lock(&p->mu);
	if (as_member)
		p->self = r->run;
	if (!range_list_extend(&p->ranges, r))
		buf_add(&p->ranges, r, sizeof *r);
	mutex_unlock(&p->mu);
}

static void add_part(struct buf *b, struct range r, uint64_t first,
		     uint64_t last)
{
	r.first = r.first > first ? r.first : first;
	r.last = r.last < last ? r.last : last;
	if (r.first <= r.last)
		buf_add(b, &r, sizeof r);
}

void published_remove(struct published *p, const struct range *r)
{
	struct buf kept = { 0 };
	const struct range *v;

	mutex_lock(&p->mu);
	v = (const void *)p->ranges.data;
	for (size_t i = 0; i < p->ranges.len / sizeof *v; i++) {
		if (identity_equal(&v[i].run, &r->run)) {
			add_part(&kept, v[i], 1, r->first - 1);
			add_part(&kept, v[i], r->last + 1, SEQ_MAX);
		} else {
			buf_add(&kept, &v[i], sizeof *v);
		}
	}
	kept.failed |= p->ranges.failed;
	buf_free(&p->ranges);
	p->ranges = kept;
	mutex_unlock(&p->mu);
}

bool request_selects(const struct request *q, const struct member_record *m)
{
	char tags[ABOUT_MAX], wanted[ABOUT_MAX];

	(void)snprintf(tags, sizeof tags, ",%s,", about_split(m->about).tags);
	for (const char *at = q->tags; *at != '\0'; at += *at == ',') {
		int n = (int)strcspn(at, ",");

		(void)snprintf(wanted, sizeof wanted, ",%.*s,", n, at);
		if (strstr(tags, wanted) == NULL)
			return false;
		at += n;
	}
	return !identity_equal(&m->id, &q->self);
}

uint64_t request_minimum(const struct request *q)
{
	return q->expect > 0 ? q->expect : 1;
}

/* With --expect, the user has said how many members are enough. */
bool request_is_met(const struct request *q, size_t asked, size_t ok,
		    bool partial)
{
	return ok == asked && ok >= request_minimum(q) &&
	       (!partial || q->expect > 0);
}
