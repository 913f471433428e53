#include "peer/ask/request.h"

#include <stdio.h>
#include <string.h>

void published_add(struct published *p, const struct range *r, bool as_member)
{
	struct range *last = NULL;

	mutex_lock(&p->mu);
	if (as_member)
		p->self = r->run;
	if (p->ranges.len > 0)
		last = (void *)(p->ranges.data + p->ranges.len - sizeof *last);
	if (last != NULL && identity_equal(&last->run, &r->run) &&
	    last->last + 1 == r->first)
		last->last = r->last;
	else
		buf_add(&p->ranges, r, sizeof *r);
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
