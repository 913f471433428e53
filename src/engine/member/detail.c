#include "engine/member/detail.h"

#include "wire/record.h"

#include <stdio.h>

#define RECORDS_LOGGED 20 /* of one frame */

/* The first of them tells most: lists are short, or of one origin. */
static void put_ranges(char *out, const struct range_list *l, const char *flag,
		       const char *flag2)
{
	if (l->n == 0) {
		snprintf(out, DETAIL_MAX, "ranges=0%s%s", flag, flag2);
		return;
	}
	snprintf(out, DETAIL_MAX, "ranges=%zu origin=%s seq=%llu-%llu%s%s",
		 l->n, addr_text(&l->v[0].run.addr).s,
		 (unsigned long long)l->v[0].first,
		 (unsigned long long)l->v[0].last, flag, flag2);
}

static void put_id(char *out, const struct hash *id, const char *flag)
{
	snprintf(out, DETAIL_MAX, "id=%s%s", hash_text(*id).s, flag);
}

static void put_runs(char *out, const struct run_list *l, const char *flag)
{
	if (l->n == 0)
		snprintf(out, DETAIL_MAX, "runs=0%s", flag);
	else
		snprintf(out, DETAIL_MAX, "runs=%zu origin=%s%s", l->n,
			 addr_text(&l->v[0].addr).s, flag);
}

/* Names a key, and never data. */
static void put_records(char *out, struct bytes rest)
{
	struct record first = { .key.at = "" }, r;
	size_t n = record_next(&rest, &first);

	while (record_next(&rest, &r))
		n++;
	snprintf(out, DETAIL_MAX, "records=%zu%s%.*s", n, n > 0 ? " key=" : "",
		 (int)first.key.n, first.key.at);
}

void detail_print(const struct message *m, char out[DETAIL_MAX])
{
	out[0] = '\0';
	switch (m->type) {
	case MSG_HAVE:
		put_ranges(out, &m->have.ranges, m->have.all ? " all" : "",
			   m->have.more ? " more" : "");
		if (m->have.ages.n > 0)
			snprintf(out, DETAIL_MAX, "ages of %zu runs",
				 m->have.ages.n);
		if (m->have.round != 0)
			snprintf(out, DETAIL_MAX, "sums of runs");
		if (m->have.lacks.n > 0)
			put_ranges(out, &m->have.lacks, " lacks", "");
		if (m->have.awaits.n > 0)
			put_ranges(out, &m->have.awaits, " awaits", "");
		if (m->have.size != 0)
			put_ranges(out, &m->have.ranges, " larger", "");
		break;
	case MSG_GET_DATA:
		if (m->get_data.has_id)
			put_id(out, &m->get_data.id,
			       m->get_data.graft ? " graft" : "");
		else
			put_ranges(out, &m->get_data.ranges,
				   m->get_data.graft ? " graft" : "", "");
		break;
	case MSG_NOT_FOUND:
		if (m->not_found.has_id)
			put_id(out, &m->not_found.id, "");
		else
			put_ranges(out, &m->not_found.ranges,
				   m->not_found.cut_off ? " cut off" : "", "");
		break;
	case MSG_GRAFT:
	case MSG_PRUNE:
		put_runs(out, &m->graft.runs, m->graft.all ? " all" : "");
		break;
	case MSG_SUMS:
		snprintf(out, DETAIL_MAX, "round=%llu",
			 (unsigned long long)m->sums.round);
		break;
	case MSG_VALUES:
		put_records(out, m->values.records);
		break;
	default:
		break;
	}
}

/* Logs the first keys of a frame with their writers, and counts the rest. */
static void log_records(struct log *log, const struct addr *from,
			struct bytes rest)
{
	const char *what = message_name(MSG_VALUES);
	size_t n = 0;

	for (struct record r; record_next(&rest, &r);)
		if (++n <= RECORDS_LOGGED)
			log_event(log, LOG_INFO, KIND_MESSAGE, WAY_IN, what,
				  from, "key=%.*s writer=%.*s version=%llu%s",
				  (int)r.key.n, r.key.at, (int)r.writer.n,
				  r.writer.at, (unsigned long long)r.version,
				  r.deleted ? " deleted" : "");
	if (n > RECORDS_LOGGED)
		log_event(log, LOG_INFO, KIND_MESSAGE, WAY_IN, what, from,
			  "and %zu more", n - RECORDS_LOGGED);
}

void detail_log(struct log *log, enum log_way way, const struct addr *who,
		const struct message *m)
{
	bool news = way == WAY_IN && m->type == MSG_VALUES &&
		    m->values.records.n > 0;
	enum log_level level = m->type == MSG_GET_DATA
				       ? log_sample(log, SERIES_FETCHES)
				       : LOG_DEBUG;
	char text[DETAIL_MAX];

	if (news && log_wants(log, LOG_INFO))
		log_records(log, who, m->values.records);
	if (news || !log_wants(log, level))
		return;
	detail_print(m, text);
	log_event(log, level, KIND_PLAIN, way, message_name(m->type), who, "%s",
		  text);
}
