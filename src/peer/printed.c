#include "peer/printed.h"

#include "base/crypto.h"
#include "io/clock.h"
#include "io/state.h"
#include "io/thread.h"
#include "member/hub.h"
#include "peer/output.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define FILE_NAME "printed"
#define SHARED_NAME "printed.shared"
#define HEAD "seedpeer-printed-1 " /* and since when */
#define FILE_MAX (UINT64_C(16) << 20)
#define GROWN_BYTES (UINT64_C(1) << 20) /* then it is written anew, shorter */
/* In the file; the longest idle ones go first. As many as a node knows runs, by
 * default: what others still have of the rest is printed at each start. */
#define MARKS_MAX 65536
#define PENDING_MAX (UINT64_C(4) << 20) /* bytes; for a disk that hangs */
#define SEAL_HEX 8 /* digits of its hash at the end of a line */
#define PAUSE_MS 2 /* between writes: what a kill -9 has printed again */
#define RETRY_MS 2000

struct mark {
	struct range range;
	size_t place; /* in the file: the latest last */
};

/* (c) constant, (p) mu, (m) main thread */
struct printed {
	struct mutex mu;
	int wake_fd;          /* (c) eventfd: pending is no longer empty */
	struct buf pending;   /* (p) marks */
	struct buf unwritten; /* (m) marks that were taken from there */
	struct buf taken;     /* (m) ranges for the node, until it has them */
	uint64_t since;       /* (m) all runs that began later are followed */
	/* (m) when all there was had been printed, in ms since 1970; 0: an
	 * older release did not say */
	uint64_t until;
	bool absent;     /* (m) no file yet: its first line is due */
	uint64_t grown;  /* (m) bytes added since the file was written */
	int64_t next_ms; /* (m) */
	bool due;        /* (m) something is to be written at next_ms */
	bool failed;     /* (m) that, last time */
};

static void warn(struct peer *p, const char *what)
{
	log_warn(p->member.log, "state", "%s: %s",
		 state_path(p->checkpoint, FILE_NAME), what);
}

/* --- marks -------------------------------------------------------------- */

static struct mark *marks(const struct buf *b, size_t *n)
{
	*n = b->len / sizeof(struct mark);
	return (void *)b->data;
}

static int by_run(const void *a, const void *b)
{
	const struct range *x = &((const struct mark *)a)->range;
	const struct range *y = &((const struct mark *)b)->range;
	int order = identity_compare(&x->run, &y->run);

	return order != 0 ? order
			  : (x->first > y->first) - (x->first < y->first);
}

static int by_place(const void *a, const void *b)
{
	const struct mark *x = a, *y = b;

	return (x->place > y->place) - (x->place < y->place);
}

/* Those that overlap or touch become one, in the place of the latest. */
static void merge(struct buf *b)
{
	size_t n, kept = 0;
	struct mark *v = marks(b, &n);

	if (n < 2)
		return;
	qsort(v, n, sizeof *v, by_run);
	for (size_t i = 1; i < n; i++) {
		struct mark *m = &v[kept];

		if (!identity_equal(&m->range.run, &v[i].range.run) ||
		    v[i].range.first > m->range.last + 1) {
			v[++kept] = v[i];
			continue;
		}
		if (v[i].range.last > m->range.last)
			m->range.last = v[i].range.last;
		if (v[i].place > m->place)
			m->place = v[i].place;
	}
	b->len = (kept + 1) * sizeof *v;
	qsort(v, kept + 1, sizeof *v, by_place);
}

/* Of a run that is forgotten nothing may be called missing later. */
static void forget_surplus(struct printed *t, struct buf *b)
{
	size_t n, over;
	const struct mark *v = marks(b, &n);

	over = n > MARKS_MAX ? n - MARKS_MAX : 0;
	for (size_t i = 0; i < over; i++)
		if (v[i].range.run.incarnation > t->since)
			t->since = v[i].range.run.incarnation;
	buf_drop(b, over * sizeof *v);
}

/* --- lines -------------------------------------------------------------- */

static void seal_text(const char *line, size_t n, char hex[HASH_HEX + 1])
{
	struct hash hash = hash_of(line, n);

	hash_format(&hash, hex);
}

static void end_line(struct buf *b, size_t start)
{
	char hex[HASH_HEX + 1];

	if (b->failed)
		return;
	seal_text(b->data + start, b->len - start, hex);
	buf_add(b, hex, SEAL_HEX);
	buf_char(b, '\n');
}

static void add_head(struct buf *out, const struct printed *t)
{
	buf_str(out, HEAD);
	buf_u64(out, t->since);
	buf_char(out, ' ');
	buf_u64(out, t->until);
	buf_char(out, ' ');
	end_line(out, 0);
}

/* until: as of then; 0: the head says it. */
static void add_lines(struct buf *out, const struct buf *from, uint64_t until)
{
	char text[ADDR_TEXT_MAX];
	size_t n;
	const struct mark *v = marks(from, &n);

	for (; n > 0; n--, v++) {
		size_t start = out->len;

		buf_add(out, text, addr_format(&v->range.run.addr, text));
		buf_char(out, ' ');
		buf_u64(out, v->range.run.incarnation);
		buf_char(out, ' ');
		buf_u64(out, v->range.first);
		buf_char(out, ' ');
		buf_u64(out, v->range.last);
		buf_char(out, ' ');
		if (until != 0) {
			buf_u64(out, until);
			buf_char(out, ' ');
		}
		end_line(out, start);
	}
}

/* The next word of a line, and the blank behind it. */
static bool next_word(const char **at, const char *end, size_t *n)
{
	const char *blank = memchr(*at, ' ', (size_t)(end - *at));

	if (blank == NULL)
		return false;
	*n = (size_t)(blank - *at);
	*at = blank + 1;
	return true;
}

static bool next_number(const char **at, const char *end, uint64_t *v)
{
	const char *word = *at;
	size_t n;

	return next_word(at, end, &n) && decimal_read(word, n, SEQ_MAX, v);
}

/* Without its seal; false if that is not right. */
static bool open_line(const char *line, const char **end)
{
	char hex[HASH_HEX + 1];

	if (*end - line <= SEAL_HEX)
		return false;
	*end -= SEAL_HEX;
	seal_text(line, (size_t)(*end - line), hex);
	return memcmp(*end, hex, SEAL_HEX) == 0;
}

/* The last number, `until`, is not in all lines, and older releases ignore it.
 */
static bool read_line(const char *line, const char *end, struct range *r,
		      uint64_t *until)
{
	const char *at = line;
	size_t n;

	if (!open_line(line, &end) || !next_word(&at, end, &n) ||
	    !addr_parse(line, n, &r->run.addr) ||
	    !next_number(&at, end, &r->run.incarnation) ||
	    !next_number(&at, end, &r->first) ||
	    !next_number(&at, end, &r->last) || r->first == 0 ||
	    r->first > r->last)
		return false;
	(void)!next_number(&at, end, until);
	return true;
}

static bool read_head(const char *line, const char *end, uint64_t *since,
		      uint64_t *until)
{
	const char *at = line + sizeof HEAD - 1;

	if (end - line <= (ptrdiff_t)(sizeof HEAD + SEAL_HEX) ||
	    memcmp(line, HEAD, sizeof HEAD - 1) != 0 ||
	    !open_line(line, &end) || !next_number(&at, end, since))
		return false;
	(void)!next_number(&at, end, until);
	return true;
}

/* False when a line is damaged; the others are taken all the same. */
static bool read_lines(struct printed *t, const struct buf *text,
		       struct buf *out)
{
	const char *line = text->data, *end = line + text->len, *nl;
	bool good = true, head = false;
	uint64_t until = 0;

	for (; line < end; line = nl + 1) {
		struct mark m = { .place = 0 };

		nl = memchr(line, '\n', (size_t)(end - line));
		if (nl == NULL)
			break; /* it was killed while it wrote that */
		if (read_line(line, nl, &m.range, &until))
			buf_add(out, &m, sizeof m);
		else if (!head && read_head(line, nl, &t->since, &until))
			head = true;
		else
			good = false;
	}
	if (t->until == 0) /* else this run knows better */
		t->until = until;
	return good && head;
}

/* --- the file ------------------------------------------------------------- */

/* False, with errno, when only memory or descriptors are short: the file is as
 * good as it was. */
static bool load(struct peer *p, struct buf *out)
{
	struct printed *t = p->printed;
	struct buf text = { 0 };
	enum err e = state_read(p->checkpoint, FILE_NAME, FILE_MAX, &text);

	if (e == ERR_NOMEM ||
	    (e == ERR_SYSTEM && (errno == EMFILE || errno == ENFILE))) {
		buf_free(&text);
		return false;
	}
	if (e == ERR_OK && text.len == 0) /* made when the disk was full */
		e = ERR_NOT_FOUND;
	t->absent = e == ERR_NOT_FOUND;
	if (!t->absent && (e != ERR_OK || !read_lines(t, &text, out))) {
		warn(p, "damaged; now it is " FILE_NAME
			".bad, and some messages may be printed again");
		state_set_aside(p->checkpoint, FILE_NAME);
		t->absent = true;
	}
	if (t->absent && t->until == 0)
		t->until = t->since;
	buf_free(&text);
	return true;
}

static void note_result(struct peer *p, bool good)
{
	struct printed *t = p->printed;

	if (!good && !t->failed)
		warn(p, strerror(errno));
	t->failed = !good;
}

/* All that is known, as short as it can be said; all->failed: not all of it
 * could be taken. */
static void write_anew(struct peer *p, struct buf *all)
{
	struct printed *t = p->printed;
	struct buf text = { 0 };
	size_t n;
	struct mark *v;
	bool good;

	if (!load(p, all)) {
		all->failed = true;
		note_result(p, false);
		return;
	}
	buf_add(all, t->unwritten.data, t->unwritten.len);
	v = marks(all, &n);
	for (size_t i = 0; i < n; i++)
		v[i].place = i;
	merge(all);
	forget_surplus(t, all);
	add_head(&text, t);
	add_lines(&text, all, 0);
	errno = ENOMEM;
	good = !all->failed && !text.failed &&
	       state_write(p->checkpoint, FILE_NAME, text.data, text.len) ==
		       ERR_OK;
	note_result(p, good);
	if (good) {
		buf_reset(&t->unwritten);
		t->absent = false;
	}
	buf_free(&text);
}

static void add_to_file(struct peer *p)
{
	struct printed *t = p->printed;
	struct buf text = { 0 };
	bool good;

	merge(&t->unwritten);
	if (t->absent)
		add_head(&text, t);
	add_lines(&text, &t->unwritten, t->until);
	errno = ENOMEM;
	good = !text.failed && state_append(p->checkpoint, FILE_NAME, text.data,
					    text.len) == ERR_OK;
	note_result(p, good);
	/* What there is no room for is printed once more, next time. */
	if (good || t->unwritten.len > PENDING_MAX)
		buf_reset(&t->unwritten);
	t->absent &= !good;
	t->grown += good ? text.len : 0;
	buf_free(&text);
}

static void take_pending(struct printed *t)
{
	struct buf b;

	mutex_lock(&t->mu);
	b = t->pending;
	t->pending = (struct buf){ 0 };
	mutex_unlock(&t->mu);
	buf_add(&t->unwritten, b.data, b.len);
	t->unwritten.failed = false;
	buf_free(&b);
}

/* --- its life ------------------------------------------------------------- */

/* What this peer said itself, in the run before, it does not print either; also
 * if that one was without --since-last, and noted nothing. */
static void add_own(struct peer *p, const struct identity *self)
{
	struct mark m = { .range = { *self, 1, SEQ_MAX } };
	const struct facts *last = &p->member.memory.last;

	/* The last run in a directory that a daemon uses was the daemon's. */
	if (p->member.reserved.state_dir)
		(void)!state_append(p->checkpoint, SHARED_NAME, "", 0);
	if (last->port == 0 || last->published == 0 ||
	    state_has(p->checkpoint, SHARED_NAME))
		return;
	m.range.run.incarnation = last->incarnation;
	if (last->port != p->member.bound.port)
		m.range.run.addr.port = last->port;
	buf_add(&p->printed->unwritten, &m, sizeof m);
}

/* When the user had all there was, in the node's time. A clock that was set
 * back tells nothing. */
static int64_t taken_ms(const struct printed *t)
{
	int64_t away_ms = clock_wall_ms() - (int64_t)t->until;

	return t->until != 0 && away_ms > 0 ? clock_ms() - away_ms : INT64_MAX;
}

enum err printed_open(struct peer *p, struct node_options *o)
{
	struct printed *t;
	struct buf all = { 0 };
	size_t n;
	const struct mark *v;

	if (!p->options->since_last)
		return ERR_OK;
	t = p->printed = calloc(1, sizeof *t);
	if (t == NULL)
		return ERR_NOMEM;
	mutex_init(&t->mu);
	t->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (t->wake_fd < 0)
		return ERR_SYSTEM;
	t->since = o->self.incarnation;
	add_own(p, &o->self);
	write_anew(p, &all);
	t->taken.failed = all.failed;
	v = marks(&all, &n);
	for (size_t i = 0; i < n; i++)
		buf_add(&t->taken, &v[i].range, sizeof v[i].range);
	buf_free(&all);
	o->taken = (const void *)t->taken.data;
	o->taken_count = t->taken.len / sizeof *o->taken;
	o->taken_since = t->since;
	o->taken_ms = taken_ms(t);
	return t->taken.failed ? ERR_NOMEM : ERR_OK;
}

void printed_begun(struct peer *p)
{
	if (p->printed != NULL)
		buf_free(&p->printed->taken);
}

void printed_note(struct peer *p, const struct range *r)
{
	struct printed *t = p->printed;
	struct mark m = { .range = *r }, *last;
	bool first;
	size_t n;

	mutex_lock(&t->mu);
	last = marks(&t->pending, &n);
	last = n > 0 ? &last[n - 1] : NULL;
	first = last == NULL;
	if (last != NULL && identity_equal(&last->range.run, &r->run) &&
	    last->range.last + 1 == r->first)
		last->range.last = r->last;
	else if (t->pending.len < PENDING_MAX)
		buf_add(&t->pending, &m, sizeof m);
	mutex_unlock(&t->mu);
	if (first)
		(void)!eventfd_write(t->wake_fd, 1);
}

int printed_fd(const struct peer *p)
{
	return p->printed != NULL && !p->printed->due ? p->printed->wake_fd
						      : -1;
}

int printed_wait(const struct peer *p)
{
	return p->printed == NULL || !p->printed->due
		       ? -1
		       : clock_left(p->printed->next_ms);
}

void printed_look(struct peer *p)
{
	if (p->printed != NULL && sub_is_current(p->sub) &&
	    (p->attached || hub_stats(p->member.hub).current) &&
	    output_is_empty(p->output))
		p->printed->until = (uint64_t)clock_wall_ms();
}

void printed_go_on(struct peer *p, bool woken)
{
	struct printed *t = p->printed;
	eventfd_t count;

	if (t == NULL)
		return;
	t->due = t->due || woken;
	if (!t->due || clock_ms() < t->next_ms)
		return;
	(void)!eventfd_read(t->wake_fd, &count);
	take_pending(t);
	add_to_file(p);
	if (t->grown > GROWN_BYTES) {
		struct buf all = { 0 };

		write_anew(p, &all);
		buf_free(&all);
		t->grown = 0; /* also if that failed: it reads the whole file */
	}
	t->due = t->unwritten.len > 0;
	t->next_ms = clock_ms() + (t->due ? RETRY_MS : PAUSE_MS);
}

void printed_end(struct peer *p)
{
	struct printed *t = p->printed;
	struct buf all = { 0 };

	if (t == NULL)
		return;
	take_pending(t);
	if (t->unwritten.len > 0) /* there may be no room for a new file */
		add_to_file(p);
	write_anew(p, &all);
	buf_free(&all);
	buf_free(&t->unwritten);
	buf_free(&t->taken);
	mutex_destroy(&t->mu);
	if (t->wake_fd >= 0)
		close(t->wake_fd);
	free(t);
	p->printed = NULL;
}
