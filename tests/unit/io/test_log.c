#include "io/log/log.h"

#include "io/os/complain.h"
#include "io/transport/reject.h"

#include "sockets.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>

struct fixture {
	char dir[ROOM_MAX], path[128], older[160];
	struct config_log settings;
	struct log_options options;
	struct log *log;
	struct addr who;
};

static void make_fixture(struct fixture *f)
{
	room_make(f->dir);
	snprintf(f->path, sizeof f->path, "%s/b/c/a.log", f->dir);
	snprintf(f->older, sizeof f->older, "%s.1", f->path);
	f->settings.level = LOG_INFO;
	f->settings.color = COLOR_NEVER;
	f->settings.max_size = 10 << 20;
	f->options.path = f->path;
	f->options.config = &f->settings;
	f->who = local_addr(ADDR_V4);
	f->who.port = 5000;
}

static void remove_fixture(struct fixture *f)
{
	release_stderr();
	room_remove(f->dir);
}

FIXTURE(make_fixture, remove_fixture);

static void start(struct fixture *f)
{
	assert_ok(log_open(&f->log, &f->options));
}

/* Each time in the text becomes a @. */
static char *without_times(char *text)
{
	char *to = text;

	for (const char *p = text; *p != '\0'; to++) {
		int n = 0;

		if (p[0] == '2' && p[1] == '0')
			sscanf(p, "%*4d-%*2d-%*2dT%*2d:%*2d:%*2d.%*3dZ%n", &n);
		*to = n > 0 ? '@' : *p;
		p += n > 0 ? n : 1;
	}
	*to = '\0';
	return text;
}

static char *read_text(const char *path)
{
	static char text[1 << 20];
	FILE *file = fopen(path, "r");
	size_t n;

	assert_non_null(file);
	n = fread(text, 1, sizeof text - 1, file);
	fclose(file);
	text[n] = '\0';
	return without_times(text);
}

static void expect(const char *path, const char *want)
{
	assert_string_equal(read_text(path), want);
}

static size_t count_of(const char *text, const char *what)
{
	size_t n = 0;

	while ((text = strstr(text, what)) != NULL) {
		text += strlen(what);
		n++;
	}
	return n;
}

static size_t file_size(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 ? (size_t)st.st_size : 0;
}

static void say(struct log *l, enum log_level level, enum log_kind kind,
		const char *event, const char *details)
{
	log_event(l, level, kind, WAY_NONE, event, NULL, "%s", details);
}

/* "@ --  x 1", "@ --  x 2" and so on. */
static void log_numbers(struct fixture *f, int first, int last)
{
	for (int i = first; i <= last; i++)
		log_event(f->log, LOG_INFO, KIND_PLAIN, WAY_NONE, "x", NULL,
			  "%d", i);
}

/* --- lines ------------------------------------------------------------- */

static const struct {
	int format, color;
	enum log_kind kind;
	enum log_way way;
	bool with_address;
	const char *event, *details, *want;
} events[] = {
	{ FORMAT_TEXT, COLOR_NEVER, KIND_MESSAGE, WAY_IN, true, "Message",
	  "5 bytes", "@ in  Message 127.0.0.1:5000 5 bytes\n" },
	{ FORMAT_TEXT, COLOR_NEVER, KIND_PEER, WAY_OUT, true, "Peer Request",
	  "", "@ out Peer Request 127.0.0.1:5000\n" },
	/* Control bytes become visible. */
	{ FORMAT_TEXT, COLOR_NEVER, KIND_START, WAY_NONE, false, "x",
	  "a\nb\x1b[31m\x7f\xff\xc2\x9b\xc3\xa4",
	  "@ --  x a\\nb\\x1b[31m\\x7f\\xff\\xc2\\x9b\xc3\xa4\n" },
	{ FORMAT_TEXT, COLOR_ALWAYS, KIND_MESSAGE, WAY_IN, false, "x", "y",
	  "\x1b[33m@ in  x y\x1b[0m\n" },
	{ FORMAT_TEXT, COLOR_ALWAYS, KIND_PLAIN, WAY_IN, false, "x", "y",
	  "@ in  x y\n" },
	/* A file is no terminal. */
	{ FORMAT_TEXT, COLOR_AUTO, KIND_MESSAGE, WAY_IN, false, "x", "y",
	  "@ in  x y\n" },
	{ FORMAT_JSON, COLOR_ALWAYS, KIND_MESSAGE, WAY_IN, true, "Message",
	  "say \"hi\"\n\x1b[2J\\ \xff\xc3\xa4",
	  "{\"time\":\"@\",\"level\":\"info\",\"way\":\"in\","
	  "\"event\":\"Message\",\"who\":\"127.0.0.1:5000\",\"text\":"
	  "\"say \\\"hi\\\"\\\\n\\\\x1b[2J\\\\ \\\\xff\xc3\xa4\"}\n" },
	{ FORMAT_JSON, COLOR_NEVER, KIND_PLAIN, WAY_NONE, false, "stop", "",
	  "{\"time\":\"@\",\"level\":\"info\",\"way\":\"--\","
	  "\"event\":\"stop\",\"text\":\"\"}\n" },
};

FIXTURE_TEST(each_event_is_a_line)
{
	for (size_t i = 0; i < COUNT_OF(events); i++) {
		f->settings.format = events[i].format;
		f->settings.color = events[i].color;
		start(f);
		log_event(f->log, LOG_INFO, events[i].kind, events[i].way,
			  events[i].event,
			  events[i].with_address ? &f->who : NULL, "%s",
			  events[i].details);
		log_close(f->log);
		expect(f->path, events[i].want);
		unlink(f->path);
	}
}

FIXTURE_TEST(long_details_are_cut_between_characters)
{
	char details[3001] = "", *text;

	for (size_t shift = 0; shift < 3; shift++) {
		memset(details, 'x', shift);
		for (size_t i = shift; i + 3 < sizeof details; i += 3)
			memcpy(details + i, "\xe2\x82\xac", 3);
		start(f);
		say(f->log, LOG_INFO, KIND_PLAIN, "x", details);
		log_close(f->log);
		text = read_text(f->path);
		assert_in_range(strlen(text), 1000, 1100);
		assert_null(strstr(text, "\\x"));
		assert_string_equal(text + strlen(text) - 7,
				    "\xe2\x82\xac...\n");
		unlink(f->path);
	}
}

FIXTURE_TEST(only_wanted_levels_are_written_which_may_change)
{
	f->settings.level = LOG_WARN;
	start(f);
	assert_true(log_wants(f->log, LOG_ERROR));
	assert_true(log_wants(f->log, LOG_WARN));
	assert_false(log_wants(f->log, LOG_INFO));
	log_numbers(f, 1, 1);
	log_set_level(f->log, LOG_INFO);
	log_numbers(f, 2, 2);
	log_set_level(f->log, LOG_ERROR);
	assert_false(log_wants(f->log, LOG_WARN));
	assert_string_equal(log_level_name(log_get_level(f->log)), "error");
	log_close(f->log);
	expect(f->path, "@ --  x 2\n");
}

static void *log_many(void *arg)
{
	struct fixture *f = arg;

	log_numbers(f, 1000, 1999);
	return NULL;
}

FIXTURE_TEST(lines_of_many_threads_are_never_mixed)
{
	pthread_t t[4];
	char *line;

	start(f);
	for (size_t i = 0; i < COUNT_OF(t); i++)
		assert_ok(thread_start(&t[i], log_many, f, "logger"));
	for (size_t i = 0; i < COUNT_OF(t); i++)
		thread_join(t[i]);
	log_close(f->log);
	line = read_text(f->path);
	assert_int_equal(strlen(line), 4000 * strlen("@ --  x 1000\n"));
	for (; *line != '\0'; line += strlen("@ --  x 1000\n")) {
		assert_memory_equal(line, "@ --  x 1", 9);
		assert_int_equal(line[12], '\n');
	}
}

/* --- the file ---------------------------------------------------------- */

/* Also when there is a place for files by then. */
static void expect_on_stderr(struct fixture *f, const char *first)
{
	char want[300];

	catch_stderr();
	start(f);
	log_reopen(f->log);
	log_numbers(f, 1, 2);
	log_close(f->log);
	snprintf(want, sizeof want, "%s@ --  x 1\n@ --  x 2\n", first);
	assert_string_equal(without_times(release_stderr()), want);
}

FIXTURE_TEST(goes_to_stderr_where_no_file_can_be_opened_or_none_is_wanted)
{
	static const char *const places[][2] = {
		{ "/dev", "Is a directory" },
		{ "/dev/null/x.log", "Not a directory" },
		{ "/proc/a/b/x.log", "No such file or directory" },
	};
	size_t before = fd_count();

	f->settings.color = COLOR_ALWAYS; /* in files */
	for (size_t i = 0; i < COUNT_OF(places); i++) {
		char first[200];

		f->options.path = places[i][0];
		snprintf(first, sizeof first,
			 "log %s: cannot be opened, logging to stderr: %s\n",
			 places[i][0], places[i][1]);
		expect_on_stderr(f, first);
	}
	f->options.path = f->path;
	strcpy(f->settings.directory, "stderr");
	expect_on_stderr(f, "");
	assert_int_equal(access(f->path, F_OK), -1);
	assert_int_equal(fd_count(), before);
}

FIXTURE_TEST(is_not_for_everybody)
{
	mode_t before = umask(0);
	struct stat st;

	start(f);
	umask(before);
	log_close(f->log);
	assert_int_equal(stat(f->path, &st), 0);
	assert_int_equal(st.st_mode & 07777, 0640);
}

/* As logrotate does with copytruncate. */
FIXTURE_TEST(has_room_again_when_somebody_emptied_it)
{
	f->settings.max_size = 4096;
	start(f);
	for (int i = 0; i < 3; i++) {
		log_numbers(f, 1, 70); /* more than half of the room */
		EVENTUALLY(strstr(read_text(f->path), " 70\n") != NULL);
		assert_int_equal(access(f->older, F_OK), -1);
		assert_int_equal(truncate(f->path, 0), 0);
	}
	log_numbers(f, 7, 7);
	log_close(f->log);
	expect(f->path, "@ --  x 7\n");
}

FIXTURE_TEST(is_made_again_when_somebody_deleted_it)
{
	start(f);
	log_numbers(f, 1, 1);
	EVENTUALLY(file_size(f->path) > 0);
	room_remove(f->dir); /* with all directories */
	log_numbers(f, 2, 2);
	EVENTUALLY(access(f->path, F_OK) == 0);
	log_numbers(f, 3, 3);
	log_close(f->log);
	expect(f->path, "@ --  x 2\n@ --  x 3\n");
}

/* Also behind a line that is torn: the disk was full, or the process was
 * killed, in the middle of a write. */
FIXTURE_TEST(goes_on_with_an_old_file_and_makes_it_again_when_asked)
{
	FILE *file;

	start(f);
	log_numbers(f, 1, 1);
	log_close(f->log);
	file = fopen(f->path, "a");
	assert_non_null(file);
	fputs("half a li", file);
	fclose(file);
	start(f);
	log_numbers(f, 2, 2);
	EVENTUALLY(count_of(read_text(f->path), "\n") == 3);
	assert_int_equal(rename(f->path, f->older), 0);
	log_reopen(f->log);
	EVENTUALLY(access(f->path, F_OK) == 0);
	log_numbers(f, 3, 3);
	EVENTUALLY(file_size(f->path) > 0);
	expect(f->path, "@ --  x 3\n");
	expect(f->older, "@ --  x 1\nhalf a li\n@ --  x 2\n");
	room_remove(f->dir); /* with all directories */
	log_reopen(f->log);
	EVENTUALLY(access(f->path, F_OK) == 0);
	log_numbers(f, 4, 4);
	log_close(f->log);
	expect(f->path, "@ --  x 4\n");
	log_reopen(NULL);
}

/* More than the file may hold; the end of it is there. */
static void log_too_much(struct fixture *f)
{
	log_numbers(f, 1, 1000);
	log_close(f->log);
	assert_in_range(file_size(f->path), 1, 4096);
	assert_non_null(strstr(read_text(f->path), " 1000\n"));
}

FIXTURE_TEST(rotates_at_whole_lines_and_keeps_one_file)
{
	char *text;

	f->settings.max_size = 4096;
	start(f);
	log_too_much(f);
	assert_int_equal(*read_text(f->path), '@');
	assert_in_range(file_size(f->older), 4000, 4096);
	text = read_text(f->older);
	assert_int_equal(*text, '@');
	assert_int_equal(text[strlen(text) - 1], '\n');
	unlink(f->path);
	f->settings.max_size = 16; /* less than a line: they stay whole */
	start(f);
	log_numbers(f, 1, 3);
	log_close(f->log);
	expect(f->path, "@ --  x 3\n");
	expect(f->older, "@ --  x 2\n");
}

FIXTURE_TEST(stays_bounded_when_it_cannot_rotate)
{
	catch_stderr();
	f->settings.max_size = 4096;
	start(f);
	assert_int_equal(mkdir(f->older, 0700), 0);
	log_too_much(f);
	release_stderr();
	rmdir(f->older);
	/* A deleted file is noticed when it would be rotated, without a SIGHUP:
	 * as much as that may be lost, but not the disk. */
	unlink(f->path);
	start(f);
	log_numbers(f, 0, 0);
	EVENTUALLY(file_size(f->path) > 0);
	assert_int_equal(unlink(f->path), 0);
	log_too_much(f);
}

/* A pipe of our own: should this fail, no device must be renamed. */
FIXTURE_TEST(does_not_rotate_what_is_no_file)
{
	char text[1024] = "";
	int reader;

	snprintf(f->path, sizeof f->path, "%s/pipe", f->dir);
	assert_int_equal(mkfifo(f->path, 0600), 0);
	reader = open(f->path, O_RDWR | O_NONBLOCK);
	f->settings.max_size = 16;
	start(f);
	log_numbers(f, 1, 10);
	log_close(f->log);
	assert_true(read(reader, text, sizeof text - 1) > 0);
	assert_int_equal(count_of(text, "\n"), 10);
	close(reader);
}

/* --- what is lost ------------------------------------------------------ */

/* The number in "... 12 lines lost\n", or 0 in another line. */
static size_t lines_lost(const char *text)
{
	const char *told = strstr(text, " lines lost\n");

	if (told == NULL)
		return 0;
	while (told[-1] != ' ')
		told--;
	return (size_t)atoi(told);
}

FIXTURE_TEST(a_full_disk_is_said_once_and_what_it_cost_later)
{
	struct rlimit before, small;
	char *text, want[256];

	catch_stderr();
	signal(SIGXFSZ, SIG_IGN); /* the write fails with EFBIG then */
	getrlimit(RLIMIT_FSIZE, &before);
	small = (struct rlimit){ 1000, before.rlim_max };
	start(f);
	setrlimit(RLIMIT_FSIZE, &small);
	for (int i = 0; i < 5; i++) {
		log_numbers(f, 1, 100);
		EVENTUALLY(*caught_stderr() != '\0');
		log_reopen(f->log); /* makes it write again at once */
	}
	assert_int_equal(file_size(f->path), 1000);
	setrlimit(RLIMIT_FSIZE, &before);
	log_numbers(f, 101, 101);
	log_close(f->log);
	snprintf(want, sizeof want,
		 "log %s: cannot be written, lines are dropped: "
		 "File too large\n",
		 f->path);
	assert_string_equal(release_stderr(), want);
	text = read_text(f->path);
	assert_non_null(strstr(strstr(text, " lines lost\n"), "--  x 101\n"));
	/* Without the torn line, the notice and the last one. */
	assert_int_equal(count_of(text, "\n") - 3 + lines_lost(text), 500);
}

FIXTURE_TEST(a_flood_is_bounded_and_counted)
{
	size_t lines = 0, lost = 0;
	char line[2048];
	FILE *file;

	f->settings.max_size = 1 << 30;
	start(f);
	for (int i = 0; i < 20000; i++)
		log_event(f->log, LOG_INFO, KIND_PLAIN, WAY_NONE, "x", NULL,
			  "%01000d", i);
	log_close(f->log);
	file = fopen(f->path, "r");
	assert_non_null(file);
	while (fgets(line, sizeof line, file) != NULL) {
		if (lines_lost(line) > 0) {
			lost += lines_lost(line);
			continue;
		}
		/* What is missing was told of before. */
		assert_int_equal(atoi(strrchr(line, ' ')), lines + lost);
		lines++;
	}
	fclose(file);
	assert_int_equal(lines + lost, 20000);
}

/* Its path is gone, and no descriptor is left to open another. */
FIXTURE_TEST(a_log_that_cannot_come_back_is_bounded_and_said_once)
{
	struct rlimit before, none;
	int held;
	char same[64];

	catch_stderr();
	f->settings.max_size = 50000;
	start(f);
	held = open(f->path, O_RDONLY);
	assert_true(held >= 0);
	snprintf(same, sizeof same, "/proc/self/fd/%d", held);
	assert_int_equal(unlink(f->path), 0);
	getrlimit(RLIMIT_NOFILE, &before);
	none = (struct rlimit){ (rlim_t)held + 1, before.rlim_max };
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
	for (int round = 0; round < 10; round++) {
		size_t was = file_size(same);

		log_numbers(f, 1, 1000); /* some 35,000 bytes */
		EVENTUALLY(file_size(same) != was);
		assert_true(file_size(same) < 2 * 50000 + 10000);
	}
	setrlimit(RLIMIT_NOFILE, &before);
	close(held);
	log_close(f->log);
	assert_int_equal(count_of(release_stderr(), "\n"), 1);
}

/* --- stderr ------------------------------------------------------------ */

FIXTURE_TEST(copies_and_warnings_without_a_log_go_to_stderr)
{
	catch_stderr();
	f->options.mirror = f->options.mirror_color = true;
	start(f);
	log_event(f->log, LOG_INFO, KIND_DEATH, WAY_OUT, "Death", &f->who, "%s",
		  "silent");
	log_close(f->log);
	say(NULL, LOG_INFO, KIND_PLAIN, "x", "1");
	say(NULL, LOG_WARN, KIND_WARNING, "x", "2");
	assert_string_equal(without_times(release_stderr()),
			    "\x1b[31m@ out Death 127.0.0.1:5000 silent\x1b[0m\n"
			    "@ --  x 2\n");
	expect(f->path, "@ out Death 127.0.0.1:5000 silent\n");
	log_close(NULL);
}

static void expect_in_journal(struct fixture *f, const char *want)
{
	char stream[64];
	struct stat st;

	catch_stderr();
	assert_int_equal(fstat(STDERR_FILENO, &st), 0);
	snprintf(stream, sizeof stream, "%llu:%llu",
		 (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
	setenv("JOURNAL_STREAM", stream, 1);
	start(f);
	say(f->log, LOG_INFO, KIND_START, "start", "now");
	say(f->log, LOG_INFO, KIND_MESSAGE, "Message", "by the thousand");
	say(f->log, LOG_INFO, KIND_PEER, "leave", "routine");
	say(f->log, LOG_INFO, KIND_START, "join", "a");
	say(f->log, LOG_INFO, KIND_NEIGHBOR, "lost", "b");
	say(f->log, LOG_INFO, KIND_REMOVAL, "leave", "c");
	say(f->log, LOG_WARN, KIND_WARNING, "insecure", "no key");
	log_close(f->log);
	say(NULL, LOG_ERROR, KIND_PLAIN, "x", "y");
	unsetenv("JOURNAL_STREAM");
	assert_string_equal(without_times(release_stderr()), want);
}

FIXTURE_TEST(the_journal_gets_what_matters_with_its_level)
{
	expect_in_journal(f, "<6>--  start now\n"
			     "<6>--  join a\n"
			     "<6>--  lost b\n"
			     "<6>--  leave c\n"
			     "<4>--  insecure no key\n"
			     "<3>@ --  x y\n"); /* without a log */
}

FIXTURE_TEST(the_journal_gets_all_lines_where_there_is_no_file)
{
	strcpy(f->settings.directory, "stderr");
	expect_in_journal(f, "<6>--  start now\n"
			     "<6>--  Message by the thousand\n"
			     "<6>--  leave routine\n"
			     "<6>--  join a\n"
			     "<6>--  lost b\n"
			     "<6>--  leave c\n"
			     "<4>--  insecure no key\n"
			     "<3>@ --  x y\n");
}

/* Lines while stderr is full, and one later, each with time to be written. */
static bool loses_lines(struct fixture *f, int full, int file)
{
	const struct timespec flushed = { 0, 2 * LOG_FLUSH_MS * 1000000L };

	assert_true(dup2(full, STDERR_FILENO) >= 0);
	log_numbers(f, 1, 3);
	nanosleep(&flushed, NULL);
	assert_true(dup2(file, STDERR_FILENO) >= 0);
	log_numbers(f, 4, 4);
	nanosleep(&flushed, NULL);
	return strstr(without_times(caught_stderr()),
		      "@ --  log 3 lines lost\n@ --  x 4\n") != NULL;
}

FIXTURE_TEST(counts_what_a_full_stderr_did_not_take)
{
	int full = open("/dev/full", O_WRONLY | O_CLOEXEC), file;

	assert_true(full >= 0);
	catch_stderr();
	file = dup(STDERR_FILENO);
	strcpy(f->settings.directory, "stderr");
	start(f);
	EVENTUALLY(loses_lines(f, full, file));
	log_close(f->log);
	close(full);
	close(file);
}

FIXTURE_TEST(a_stderr_nobody_reads_stops_nothing)
{
	static char junk[65536];
	int ends[2];

	catch_stderr();
	assert_int_equal(pipe(ends), 0);
	assert_true(dup2(ends[1], STDERR_FILENO) >= 0);
	assert_int_equal(write(ends[1], junk, sizeof junk), sizeof junk);
	f->options.mirror = true;
	start(f);
	log_numbers(f, 1, 100);
	log_close(f->log);
	say(NULL, LOG_ERROR, KIND_PLAIN, "x", "1");
	release_stderr();
	close(ends[0]);
	close(ends[1]);
	assert_int_equal(count_of(read_text(f->path), "\n"), 100);
}

/* --- who was turned away ----------------------------------------------- */

FIXTURE_TEST(strangers_cannot_fill_the_log_nor_hide_others_in_it)
{
	int64_t now_ms = 7 * REJECT_WINDOW_MS;
	struct rejects r = { .log = NULL };
	char *text;

	start(f);
	r.log = f->log;
	for (int i = 0; i < 1000; i++)
		reject_note_at(&r, REJECT_MALFORMED, NULL, "noise", now_ms + i);
	reject_note_at(&r, REJECT_HANDSHAKE, NULL, "quiet", now_ms);
	now_ms += REJECT_WINDOW_MS;
	for (int i = 0; i < 3; i++)
		reject_note_at(&r, REJECT_MALFORMED, NULL, "noise", now_ms + i);
	log_close(f->log);
	text = read_text(f->path);
	assert_int_equal(count_of(text, "noise"), REJECT_LINES + 3);
	assert_int_equal(count_of(text, ": 980 more"), 1);
	assert_int_equal(count_of(text, "quiet"), 1);
}

TEST(every_reason_to_turn_somebody_away_is_in_the_status)
{
	struct rejects r = { .log = NULL };
	struct buf b = { 0 };
	struct figures f = { .out = &b };

	catch_stderr();
	for (int i = 0; i < 30; i++)
		reject_note(&r, REJECT_OVERSIZED, NULL, "");
	release_stderr();
	reject_tell(&r, &f);
	figures_close(&f);
#define REJECT_IN(name, text) \
	assert_non_null(strstr(buf_text(&b), "\"" text "\":"));
	REJECT_LIST(REJECT_IN)
	assert_non_null(strstr(buf_text(&b), "\"oversized\":30,"));
	buf_free(&b);
}

TEST(a_complaint_that_is_cut_still_ends_its_line)
{
	char path[COMPLAIN_MAX] = "", *said;

	catch_stderr();
	memset(path, 'x', sizeof path - 1);
	complain("%s: no such file\n", path);
	complain("next\n");
	said = release_stderr();
	assert_int_equal(strlen(said), COMPLAIN_MAX - 1 + 5);
	assert_string_equal(said + strlen(said) - 7, "x\nnext\n");
}

static _Thread_local int64_t skipped_ms;

int64_t __real_clock_ms(void);
int64_t __wrap_clock_ms(void);

int64_t __wrap_clock_ms(void)
{
	return __real_clock_ms() + skipped_ms;
}

/* Returns how many of 100 events are logged. */
static int sampled(struct log *l, enum log_series series)
{
	int n = 0;

	for (int i = 0; i < 100; i++)
		n += log_wants(l, log_sample(l, series));
	return n;
}

TEST(recurring_events_are_sampled_after_the_first_minutes)
{
	struct fixture f = { 0 };

	make_fixture(&f);
	start(&f);
	assert_int_equal(sampled(f.log, SERIES_PINGS), 100);
	assert_int_equal(sampled(f.log, SERIES_FETCHES), 12);
	skipped_ms += 300000;
	assert_int_equal(sampled(f.log, SERIES_PINGS), 12);
	assert_int_equal(sampled(f.log, SERIES_PINGS), 0);
	assert_int_equal(sampled(f.log, SERIES_LINKS), 12);
	skipped_ms += 600000;
	assert_int_equal(sampled(f.log, SERIES_PINGS), 12);
	log_set_level(f.log, LOG_DEBUG);
	assert_int_equal(sampled(f.log, SERIES_LINKS), 100);
	skipped_ms = 0;
	log_close(f.log);
	expect(f.path, "@ --  summary Liveliness and Liveliness Reply: 188 "
		       "more in 10 minutes; level debug shows all\n");
	remove_fixture(&f);
}
