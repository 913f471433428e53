#include "query/sheet.h"

#include <stdio.h>
#include <stdlib.h>

enum { WORD, SETTLED, INCARNATION, ADDRESS, ABOUT, LINE, FIELDS };

void sheet_write(const struct result *r, struct buf *out)
{
	buf_fmt(out, "%s\t%d\t%llu\t%s\t%s\t", r->word, r->settled,
		(unsigned long long)r->member.id.incarnation,
		addr_text(&r->member.id.addr).s, r->member.about);
}

static bool add_row(struct sheet *s, struct sheet_row row, const char *line)
{
	struct sheet_row *v = realloc(s->rows, (s->count + 1) * sizeof *v);

	if (v == NULL)
		return false;
	row.line = line != NULL ? strdup(line) : NULL;
	s->rows = v;
	s->rows[s->count++] = row;
	return line == NULL || row.line != NULL;
}

static bool read_row(struct sheet *s, char *text)
{
	struct sheet_row row = { 0 };
	struct member_record *m = &row.member;
	char *f[FIELDS];

	if (strcmp(text, SHEET_UNEQUAL) == 0)
		return s->unequal = true;
	if (strcmp(text, SHEET_UNCOVERED) == 0)
		return s->uncovered = true;
	for (int i = 0; i < FIELDS; i++)
		f[i] = strsep(&text, "\t");
	if (f[LINE] == NULL || !about_is_valid(f[ABOUT]) ||
	    !addr_parse(f[ADDRESS], strlen(f[ADDRESS]), &m->id.addr) ||
	    !decimal_read(f[INCARNATION], strlen(f[INCARNATION]), UINT64_MAX,
			  &m->id.incarnation))
		return false;
	(void)snprintf(row.word, sizeof row.word, "%s", f[WORD]);
	(void)snprintf(m->about, sizeof m->about, "%s", f[ABOUT]);
	m->state =
		strcmp(row.word, "absent") == 0 ? MEMBER_ABSENT : MEMBER_LISTED;
	row.settled = *f[SETTLED] == '1';
	return add_row(s, row, f[LINE]);
}

static int by_name(const void *a, const void *b)
{
	int order = snapshot_by_name(a, b); /* a row begins with its member */

	return order != 0 ? order : snapshot_by_address(a, b);
}

bool sheet_read(struct sheet *s, char *text)
{
	const char *head = strsep(&text, "\n");
	bool good;

	s->partial = strcmp(head, SHEET_PARTIAL) == 0;
	good = s->partial || strcmp(head, SHEET_COMPLETE) == 0;
	while (good && text != NULL && *text != '\0')
		good = read_row(s, strsep(&text, "\n"));
	if (s->count > 0)
		qsort(s->rows, s->count, sizeof *s->rows, by_name);
	return good;
}

/* Returns whether the member still has a row. A pipeline does not stand in for
 * an earlier run, which may have been a daemon. */
static bool has_row(const struct sheet *s, const struct member_record *m)
{
	for (size_t i = 0; i < s->count; i++) {
		const struct sheet_row *r = &s->rows[i];

		if (snapshot_by_address(&r->member, m) == 0 &&
		    snapshot_by_name(&r->member, m) == 0 &&
		    (strcmp(r->word, "skipped") != 0 ||
		     r->member.id.incarnation == m->id.incarnation))
			return true;
	}
	return false;
}

bool sheet_keep_missing(struct sheet *s, const struct request *q,
			const struct sheet_row *earlier, size_t n)
{
	bool good = true;

	for (size_t i = 0; i < n && good; i++) {
		const struct sheet_row *r = &earlier[i];
		struct sheet_row gone = { r->member, .word = "unreachable" };
		enum standing was = request_weigh(q, r->word);

		if (was == STANDING_NEUTRAL ||
		    r->member.state == MEMBER_ABSENT || has_row(s, &r->member))
			continue;
		good = r->settled && was == STANDING_FAILURE
			       ? add_row(s, *r, r->line)
			       : add_row(s, gone, NULL);
	}
	return good;
}

struct tally sheet_tally(const struct sheet *s, const struct request *q)
{
	struct tally t = { 0 };

	for (size_t i = 0; i < s->count; i++)
		tally_add(&t, q, s->rows[i].word);
	return t;
}

enum sheet_verdict sheet_judge(const struct sheet *s, const struct request *q)
{
	struct tally t = sheet_tally(s, q);
	bool open = (s->partial || s->unequal) && t.ok == t.asked;

	if (!s->unequal && !s->uncovered &&
	    request_is_met(q, t.asked, t.ok, s->partial))
		return SHEET_MET;
	for (size_t i = 0; i < s->count; i++)
		open |= !s->rows[i].settled;
	return open ? SHEET_OPEN : SHEET_FAILED;
}

void sheet_print(const struct sheet *s, const struct sheet *whole,
		 const struct request *q, struct buf *out)
{
	struct columns columns = { 0 };

	for (size_t i = 0; i < whole->count; i++)
		columns_fit(&columns, &whole->rows[i].member);
	for (size_t i = 0; i < s->count; i++) {
		const struct sheet_row *r = &s->rows[i];

		if (!request_prints(q, r->word))
			continue;
		if (r->line != NULL)
			buf_fmt(out, "%s\n", r->line);
		else
			result_print(
				&(struct result){ r->member, .word = r->word },
				q->json, columns, out);
	}
}

void sheet_free(struct sheet *s)
{
	for (size_t i = 0; i < s->count; i++)
		free(s->rows[i].line);
	free(s->rows);
	buf_free(&s->notes);
	*s = (struct sheet){ 0 };
}
