#include "peer/cmd/files.h"

#include "base/file_name.h"
#include "base/path.h"
#include "core/key_filter.h"
#include "engine/delivery/value_format.h"
#include "io/os/clock.h"
#include "io/os/complain.h"
#include "io/os/files.h"
#include "peer/cmd/download_output.h"
#include "peer/cmd/query.h"
#include "peer/cmd/waiting.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define QUIET_MS 500 /* a shorter command shows no progress */
#define RATE_MS 2000 /* the rate is averaged over about this time */
#define TERMINAL_MAX (1 << 20)

struct size_text {
	char s[32];
};

static struct size_text size_text(uint64_t bytes)
{
	static const char *const units[] = { "B", "KiB", "MiB", "GiB" };
	double n = (double)bytes;
	struct size_text text;
	int unit = 0;

	for (; n >= 1000 && unit < 3; unit++)
		n /= 1024;
	(void)snprintf(text.s, sizeof text.s, "%.*f %s", unit > 0, n,
		       units[unit]);
	return text;
}

static int percent(uint64_t done, uint64_t total)
{
	return done < total ? (int)(100 * done / total) : 100;
}

/* --- the progress line --- */

static struct {
	int64_t began_ms, stage_ms, last_ms;
	uint64_t done, total, rate;
	int stage;
	bool shown;
} meter;

static void measure(int stage, uint64_t done, uint64_t total, int64_t now_ms)
{
	uint64_t old_ms = (uint64_t)MIN(meter.last_ms - meter.stage_ms, RATE_MS);

	if (stage != meter.stage || total != meter.total || done < meter.done) {
		meter.stage_ms = now_ms;
		meter.rate = 0;
	} else if (now_ms > meter.last_ms) {
		meter.rate = (meter.rate * old_ms + 1000 * (done - meter.done)) /
			     (old_ms + (uint64_t)(now_ms - meter.last_ms));
	}
	meter.stage = stage;
	meter.done = done;
	meter.total = total;
	meter.last_ms = now_ms;
}

static int show_progress(void *ctx, int stage, uint64_t done, uint64_t total)
{
	struct buf line = { 0 };

	(void)ctx;
	measure(stage, done, total, clock_ms());
	if (meter.last_ms < meter.began_ms + QUIET_MS)
		return 0;
	buf_fmt(&line, "%s %s",
		stage == FILE_COPYING ? "copying" : "transferring",
		size_text(done).s);
	if (total > 0)
		buf_fmt(&line, " of %s, %d%%", size_text(total).s,
			percent(done, total));
	if (total > 0 && done >= total)
		buf_str(&line, stage == FILE_COPYING ? ", syncing "
						     : ", verifying ");
	else
		buf_fmt(&line, ", %s/s ", size_text(meter.rate).s);
	query_show(buf_said(&line));
	meter.shown = true;
	buf_free(&line);
	return 0;
}

static void erase_progress(void)
{
	if (meter.shown)
		query_show("");
}

static void announce_wait(const void *options)
{
	erase_progress();
	waiting_announce(options);
}

static void begin_progress(struct file_call *f, const struct options *o)
{
	f->key = o->words[0];
	f->previous = o->previous;
	f->progress = show_progress;
	value_client_on_wait(f->client, announce_wait, o);
	meter.began_ms = clock_ms();
}

/* --- putting and getting --- */

/* Returns a descriptor with the data of a put, or -1 with errno. */
static int open_input(const struct options *o)
{
	int fd;

	if (o->file != NULL)
		return strcmp(o->file, "-") == 0
			       ? dup(STDIN_FILENO)
			       : open(o->file, O_RDONLY | O_CLOEXEC);
	fd = memfd_create("value", MFD_CLOEXEC);
	if (dprintf(fd, "%s", o->words[1]) >= 0 && lseek(fd, 0, SEEK_SET) == 0)
		return fd;
	files_close(fd);
	return -1;
}

struct value_result upload_await_copy(struct file_call *f)
{
	struct value_result r = { .queued = !file_await_copy(f) };

	erase_progress();
	return r;
}

/* Warns of an upload that is probably a mistake on the command line. */
static void warn_of_input(const struct options *o, uint64_t size)
{
	struct buf text = { 0 };
	struct stat named, input;

	if (strcmp(o->file, "-") == 0) {
		if (size == 0)
			buf_str(&text, "warning: stdin was empty, so the "
				       "stored file is empty");
	} else if (strcmp(path_name(o->file), o->file_name) != 0 &&
		   stat(o->file_name, &named) == 0 && S_ISREG(named.st_mode) &&
		   stat(o->file, &input) == 0 && named.st_ino != input.st_ino) {
		buf_str(&text, "warning: upload takes one file; '");
		buf_visible(&text, o->file, strlen(o->file));
		buf_str(&text, "' is now stored under the name '");
		buf_visible(&text, o->file_name, strlen(o->file_name));
		buf_char(&text, '\'');
	}
	complain_lines("peer", &text);
}

struct value_result upload(struct file_call *f, const struct options *o,
			   struct buf *stamps)
{
	int fd = open_input(o);
	struct value_result r;

	if (fd < 0)
		return value_failure(VALUE_REFUSED, "not written: %.200s: %s",
				     o->file != NULL ? o->file : "the value",
				     strerror(errno));
	begin_progress(f, o);
	if (isatty(fd))
		f->progress = NULL; /* it would erase what is being typed */
	r = file_put(f, fd, o->confirm ? stamps : NULL);
	files_close(fd);
	erase_progress();
	if (r.status == VALUE_OK && o->file_name != NULL)
		warn_of_input(o, f->ref.size);
	return r;
}

/* Shows the content like a value, with escapes. Returns 0 or an errno. */
static int show_content(int content, int terminal)
{
	struct buf data = { 0 }, text = { 0 };
	enum err e = files_read_all(content, TERMINAL_MAX, &data);
	int error = e == ERR_OK ? 0 : e == ERR_TOO_LONG ? EFBIG : errno;

	erase_progress();
	if (error == EFBIG)
		complain("peer: a terminal shows at most 1 MiB; redirect the "
			 "output, or use download\n");
	if (error == 0 && data.len > 0)
		value_format_lines(&text, bytes_of(&data));
	if (buf_text(&text) == NULL || dprintf(terminal, "%s", text.data) < 0)
		error = errno;
	buf_free(&data);
	buf_free(&text);
	return error;
}

int download(struct file_call *f, const struct options *o,
	     struct value_result *r)
{
	const char *name = o->file_name != NULL ? o->file_name : "";
	struct download_output out;
	int content = -1;
	int error = download_output_open(
		&out, o->target != NULL ? o->target : "-",
		path_name(name + topic_file_prefix(name, strlen(name))));
	int fd = out.file.fd;

	begin_progress(f, o);
	if (error == 0)
		*r = file_fetch(f, &content);
	if (content >= 0)
		error = isatty(fd) ? show_content(content, fd)
				   : file_copy(f, content, fd);
	if (!download_output_close(&out, content >= 0 && error == 0))
		error = errno;
	files_close(content);
	erase_progress();
	if (error == 0)
		return EXIT_DONE;
	*r = value_failure(VALUE_FAILED, "cannot write to %.150s: %s", out.path,
			   error == EEXIST
				   ? "it exists; to replace it, give it as PATH"
				   : strerror(error));
	return error == EEXIST ? EXIT_FAILED : EXIT_OUTPUT;
}

/* --- listing --- */

/* Replaces *b by the printable name, and returns its number of characters. */
static int visible_name(struct buf *b, const struct record *r)
{
	char room[TOPIC_MAX + 1];
	const char *name = file_key_name(r->key.at, r->key.n, room);
	int n = 0;

	buf_reset(b);
	buf_visible(b, name, strlen(name));
	for (size_t i = 0; i < b->len; i++)
		n += (b->data[i] & 0xc0) != 0x80;
	return n;
}

/* Appends the object of `values --json`, with three more fields. */
static void add_object(struct buf *b, const struct record *r, uint64_t size,
		       int64_t held, const char *name)
{
	value_format(b, r, true);
	b->len -= b->failed ? 0 : strlen("}\n");
	buf_fmt(b, ",\"size\":%llu,\"held\":", (unsigned long long)size);
	buf_fmt(b, held >= 0 ? "%lld,\"name\":" : "null,\"name\":",
		(long long)held);
	buf_json(b, name, strlen(name));
	buf_str(b, "}\n");
}

/* Removes the records with reserved keys, and returns how many are left. */
static size_t drop_reserved(struct record *v, size_t n)
{
	size_t kept = 0;

	for (size_t i = 0; i < n; i++)
		if (!key_is_reserved(v[i].key))
			v[kept++] = v[i];
	return kept;
}

void file_table(struct buf *b, struct value_client *c, struct bytes records,
		const struct options *o)
{
	struct buf sorted = { 0 }, name = { 0 };
	size_t n = values_sort(records, false, &sorted);
	struct record *v = (void *)sorted.data;
	int names = 4, writers = 6;

	if (o->word_count == 0)
		n = drop_reserved(v, n);
	for (size_t i = 0; i < n; i++) {
		names = MAX(names, visible_name(&name, &v[i]));
		writers = MAX(writers, (int)v[i].writer.n);
	}
	if (n > 0 && !o->json)
		buf_fmt(b, "%-*s  %10s  %-*s  %-16s  HERE\n", names, "NAME",
			"SIZE", writers, "WRITER", "TIME");
	for (size_t i = 0; i < n; i++) {
		const struct record *r = &v[i];
		struct file_ref ref = { 0 };
		bool valid = file_ref_parse(r->data.at, r->data.n, &ref);
		int64_t held = valid ? file_held(c, r) : -1;
		int padding = names - visible_name(&name, r);
		char when[32] = "-";
		struct tm tm;

		if (o->json) {
			add_object(b, r, ref.size, held, buf_said(&name));
			continue;
		}
		if (localtime_r(&(time_t){ (time_t)(r->version / 1000) }, &tm))
			(void)strftime(when, sizeof when, "%F %R", &tm);
		buf_fmt(b, "%s%*s  %10s  %-*.*s  %s  ", buf_said(&name),
			padding, "", size_text(ref.size).s, writers,
			(int)r->writer.n, r->writer.at, when);
		buf_fmt(b, held >= 0 ? "%3d%%\n" : "   -\n",
			percent((uint64_t)held, ref.size));
	}
	b->failed |= sorted.failed || name.failed;
	buf_free(&name);
	buf_free(&sorted);
}
