#include "io/log/evidence.h"

#include "base/about.h"
#include "base/array.h"
#include "base/utf8.h"
#include "io/os/clock.h"
#include "io/os/exits.h"
#include "io/os/thread.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#define CHAINS 64     /* of 16 subjects each in a full seed */
#define TEXT_SHOWN 60 /* bytes of what is no address */

struct line {
	int64_t first_ms, last_ms; /* wall time */
	uint32_t count;
	char text[EVIDENCE_TEXT_MAX + 1];
};

struct subject {
	struct addr about;
	char name[ABOUT_NAME_MAX + 1]; /* or empty */
	bool machine;
	unsigned count, cap;         /* of lines, */
	struct line *lines;          /* oldest first */
	struct subject *prev, *next; /* least recently noted first */
	struct subject *chain;       /* of the same hash */
};

/* (c) constant, (e) mu */
struct evidence {
	struct mutex mu;                /* evidence.mu of the lock order */
	size_t subjects_max;            /* (c) */
	size_t subject_count;           /* (e) */
	struct subject *subjects;       /* (e) */
	struct subject *chains[CHAINS]; /* (e) */
};

struct evidence *evidence_new(size_t addrs_max)
{
	struct evidence *e = calloc(1, sizeof *e);

	if (e == NULL)
		return NULL;
	mutex_init(&e->mu);
	e->subjects_max = addrs_max;
	return e;
}

void evidence_free(struct evidence *e)
{
	struct subject *s, *next;

	if (e == NULL)
		return;
	DL_FOREACH_SAFE(e->subjects, s, next)
	{
		free(s->lines);
		free(s);
	}
	mutex_destroy(&e->mu);
	free(e);
}

/* ---- subjects ---------------------------------------------------------- */

/* Whoever picks addresses that collide makes a walk of subjects_max steps. */
static struct subject **chain_locked(struct evidence *e, const struct addr *a)
	NEEDS(e->mu)
{
	return &e->chains[addr_hash(a, 0) % CHAINS];
}

static struct subject *find_locked(struct evidence *e, const struct addr *a)
	NEEDS(e->mu)
{
	struct subject *s = *chain_locked(e, a);

	while (s != NULL && !addr_equal(&s->about, a))
		s = s->chain;
	return s;
}

/* Returns the oldest subject that is not a machine, or else the oldest. The
 * newest eighth is spared, so that machines cannot crowd out all others. */
static struct subject *victim_locked(struct evidence *e) NEEDS(e->mu)
{
	size_t n = e->subject_count - e->subject_count / 8;

	for (struct subject *s = e->subjects; s != NULL && n-- > 0; s = s->next)
		if (!s->machine)
			return s;
	return e->subjects;
}

/* A fresh one, or an evicted one, emptied. */
static struct subject *take_locked(struct evidence *e) NEEDS(e->mu)
{
	struct subject *s = NULL, **first;

	if (e->subject_count < e->subjects_max)
		s = calloc(1, sizeof *s);
	if (s != NULL) {
		e->subject_count++;
		return s;
	}
	s = victim_locked(e);
	if (s == NULL)
		return NULL;
	first = chain_locked(e, &s->about);
	LL_DELETE2(*first, s, chain);
	DL_DELETE(e->subjects, s);
	s->count = 0;
	s->machine = false;
	return s;
}

/* The subject of that address, now the last that will be forgotten. */
static struct subject *subject_locked(struct evidence *e, const struct addr *a)
	NEEDS(e->mu)
{
	struct subject *s = find_locked(e, a), **first;

	if (s != NULL) {
		DL_DELETE(e->subjects, s);
	} else {
		s = take_locked(e);
		if (s == NULL)
			return NULL;
		s->about = *a;
		*s->name = '\0';
		first = chain_locked(e, a);
		LL_PREPEND2(*first, s, chain);
	}
	DL_APPEND(e->subjects, s);
	return s;
}

void evidence_name(struct evidence *e, const struct addr *about,
		   const char *name)
{
	struct subject *s;

	if (e == NULL)
		return;
	mutex_lock(&e->mu);
	s = subject_locked(e, about);
	if (s != NULL)
		(void)snprintf(s->name, sizeof s->name, "%s", name);
	mutex_unlock(&e->mu);
}

void evidence_mark_machine(struct evidence *e, const struct addr *about)
{
	struct subject *s;

	if (e == NULL)
		return;
	mutex_lock(&e->mu);
	s = subject_locked(e, about);
	if (s != NULL)
		s->machine = true;
	mutex_unlock(&e->mu);
}

bool evidence_resolve(struct evidence *e, const char *text, size_t n,
		      struct addr *out)
{
	bool found = addr_parse(text, n, out);

	if (found || e == NULL || n == 0)
		return found;
	mutex_lock(&e->mu);
	for (const struct subject *s = e->subjects; s != NULL; s = s->next)
		if (is_same_word(s->name, text, n)) {
			*out = s->about;
			found = true;
		}
	mutex_unlock(&e->mu);
	return found;
}

/* ---- lines ------------------------------------------------------------- */

static void drop_line(struct subject *s, unsigned i)
{
	s->count--;
	memmove(s->lines + i, s->lines + i + 1,
		(s->count - i) * sizeof *s->lines);
}

static bool make_room(struct subject *s)
{
	unsigned cap = s->cap > 0 ? 2 * s->cap : 2;

	if (s->count < s->cap)
		return true;
	if (s->cap < EVIDENCE_LINES && ARRAY_RESIZE(s->lines, s->cap, cap))
		return true;
	if (s->count == 0)
		return false;
	drop_line(s, 0);
	return true;
}

static void add_line(struct subject *s, const struct line *fresh)
{
	struct line l = *fresh;

	for (unsigned i = 0; i < s->count; i++)
		if (strcmp(s->lines[i].text, l.text) == 0) {
			l.first_ms = s->lines[i].first_ms;
			l.count = s->lines[i].count + 1;
			drop_line(s, i);
			break;
		}
	if (make_room(s))
		s->lines[s->count++] = l;
}

void evidence_note(struct evidence *e, const struct addr *about,
		   const char *fmt, ...)
{
	struct line l = { .count = 1 };
	struct subject *s;
	va_list args;

	if (e == NULL)
		return;
	va_start(args, fmt);
	if (vsnprintf(l.text, sizeof l.text, fmt, args) > EVIDENCE_TEXT_MAX)
		utf8_shorten(l.text, sizeof l.text);
	va_end(args);
	l.first_ms = l.last_ms = clock_wall_ms();

	mutex_lock(&e->mu);
	s = subject_locked(e, about);
	if (s != NULL)
		add_line(s, &l);
	mutex_unlock(&e->mu);
}

/* ---- printing ---------------------------------------------------------- */

static void print_text(const struct line *l, struct buf *out)
{
	buf_fmt(out, "%s ", clock_text(l->last_ms).s);
	buf_visible(out, l->text, strlen(l->text));
	if (l->count > 1)
		buf_fmt(out, " (%u times since %s)", l->count,
			clock_text(l->first_ms).s);
	buf_char(out, '\n');
}

static void print_json(const struct line *l, struct buf *out)
{
	buf_fmt(out, "{\"time\":\"%s\",\"text\":", clock_text(l->last_ms).s);
	buf_json_visible(out, l->text, strlen(l->text));
	buf_fmt(out, ",\"count\":%u,\"since\":\"%s\"}", l->count,
		clock_text(l->first_ms).s);
}

static void print_all(const struct addr *about, const struct line *l,
		      unsigned n, bool json, struct buf *out)
{
	for (unsigned i = 0; i < n && !json; i++)
		print_text(&l[i], out);
	if (!json)
		return;
	buf_fmt(out, "{\"address\":\"%s\",\"evidence\":[", addr_text(about).s);
	for (unsigned i = 0; i < n; i++) {
		if (i > 0)
			buf_char(out, ',');
		print_json(&l[i], out);
	}
	buf_str(out, "]}\n");
}

bool evidence_print(struct evidence *e, const struct addr *about, bool json,
		    struct buf *out)
{
	struct line lines[EVIDENCE_LINES];
	const struct subject *s;
	unsigned n = 0;

	if (e == NULL)
		return false;
	mutex_lock(&e->mu);
	s = find_locked(e, about);
	if (s != NULL && s->count > 0) {
		n = s->count;
		memcpy(lines, s->lines, n * sizeof *lines);
	}
	mutex_unlock(&e->mu);
	if (n > 0)
		print_all(about, lines, n, json, out);
	return n > 0;
}

int evidence_ask(struct evidence *e, const char *address, size_t n, bool json,
		 struct buf *out)
{
	struct addr about;

	while (n > 0 && address[n - 1] == ' ')
		n--;
	if (n == 0) {
		buf_str(out, "usage: why ADDRESS\n");
		return EXIT_USAGE;
	}
	if (!evidence_resolve(e, address, n, &about)) {
		buf_str(out, "no address: ");
		buf_excerpt(out, address, n, TEXT_SHOWN);
		buf_str(out, " (expected a numeric address, like "
			     "127.0.0.1:5000, or a known name)\n");
		return EXIT_USAGE;
	}
	if (evidence_print(e, &about, json, out))
		return EXIT_DONE;
	buf_fmt(out, "nothing is known of %.*s\n", (int)n, address);
	return EXIT_FAILED;
}
