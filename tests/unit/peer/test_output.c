#include "peer/stdio/output.h"

#include "frames.h"
#include "sockets.h"

#include "engine/delivery/format.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/ioctl.h>

/* What the output tells main: linked instead of main.c. */
static atomic_int finished_with = -1;

void peer_finish(struct peer *p, int status)
{
	(void)p;
	atomic_store(&finished_with, status);
}

static atomic_ullong told; /* messages of which it said that they are out */

static void on_printed(struct peer *p, const struct range *r)
{
	(void)p;
	atomic_fetch_add(&told, r->last - r->first + 1);
}

/* An output into a pipe that a test reads when it likes. */
struct fixture {
	struct output *output;
	struct sub *sub;
	struct peer peer;
	int read_fd, write_fd;
	FILE *in; /* reads read_fd line by line */
	struct identity run;
	bool checkpoint; /* `told` counts only with one */
	int64_t late_ms;
};

static char thousand[1001]; /* a text that long */

/* A Message that came over two hops. */
static struct batch *message(struct fixture *f, uint64_t seq, const void *data,
			     size_t n)
{
	struct message m = { .type = MSG_MESSAGE };
	struct batch *b = NULL;

	m.message =
		(struct msg_message){ .origin = f->run,
				      .seq = seq,
				      .time_ms = 1000,
				      .data = data,
				      .data_bytes = n,
				      .base64 = codec_wants_base64(data, n) };
	assert_ok(codec_encode(&m, &b));
	batch_mark(b, 0, 2);
	return b;
}

static void put(struct fixture *f, struct sub_event e)
{
	sub_put(f->sub, &e);
	sub_notify(f->sub);
}

/* True: the output is slow. */
static bool print(struct fixture *f, uint64_t seq, const char *text)
{
	struct batch *b = message(f, seq, text, strlen(text));
	struct slice v = batch_all(b);

	put(f, sub_event_of(&v));
	batch_release(b);
	return sub_level(f->sub) >= SUB_HIGH;
}

/* Messages first .. last, which came together. */
static void print_together(struct fixture *f, uint64_t first, uint64_t last,
			   const char *text)
{
	struct batch *b = batch_of(&f->run, first, last, text);
	struct slice v = batch_all(b);

	put(f, sub_event_of(&v));
	batch_release(b);
}

static void open_pipe(struct fixture *f)
{
	int fd[2];

	assert_int_equal(pipe(fd), 0);
	signal(SIGPIPE, SIG_IGN);
	f->read_fd = fd[0];
	f->write_fd = fd[1];
	f->in = fdopen(dup(fd[0]), "r");
	memset(thousand, 'x', sizeof thousand - 1);
	f->peer.status = -1;
	f->checkpoint = false;
	f->late_ms = 0;
	f->run.incarnation = 77;
	f->run.addr = local_addr(ADDR_V4);
	f->run.addr.port = 4000;
	atomic_store(&finished_with, -1);
	atomic_store(&told, 0);
}

static void on_ready(void *fixture)
{
	output_flush(((struct fixture *)fixture)->output);
}

static void start(struct fixture *f, size_t max_bytes, uint64_t count,
		  bool json)
{
	struct output_config c = { .fd = f->write_fd,
				   .max_bytes = max_bytes,
				   .count = count,
				   .json = json,
				   .peer = &f->peer,
				   .late_ms = f->late_ms,
				   .printed = f->checkpoint ? on_printed
							    : NULL };
	static const struct config config = { .gossip.runs_max = 8 };
	struct sub_options o = { .config = &config,
				 .filter = "",
				 .max_bytes = max_bytes,
				 .checkpoint = true,
				 .ready = on_ready,
				 .ctx = f };

	c.sub = f->sub = sub_new(&o);
	assert_non_null(f->sub);
	assert_ok(output_start(&f->output, &c));
}

/* Returns how many messages remained unwritten. */
static uint64_t stop(struct fixture *f, int64_t deadline_ms)
{
	uint64_t left = output_close(f->output, deadline_ms);

	output_free(f->output);
	sub_free(f->sub);
	f->output = NULL;
	return left;
}

static void close_pipe(struct fixture *f)
{
	release_stderr();
	if (f->output != NULL)
		stop(f, clock_ms());
	fclose(f->in);
	close(f->read_fd);
	close(f->write_fd);
}

static const char *line_of(struct fixture *f)
{
	static char got[4096];

	assert_non_null(fgets(got, sizeof got, f->in));
	return got;
}

/* Prints long lines until the output calls itself slow; the next seq. */
static uint64_t print_until_slow(struct fixture *f, uint64_t seq)
{
	while (!print(f, seq++, thousand))
		assert_true(seq < 100000);
	return seq;
}

/* Another reader, and what is written for it; the one before goes away. */
static void use_instead(struct fixture *f, int read_fd, int write_fd)
{
	fclose(f->in);
	f->in = fopen("/dev/null", "r");
	dup2(read_fd, f->read_fd);
	dup2(write_fd, f->write_fd);
	close(read_fd);
	close(write_fd);
}

/* Unlike a pipe, a socket gets many lines at a time even with a checkpoint. */
static void use_socket_with_checkpoint(struct fixture *f)
{
	int fd[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fd), 0);
	use_instead(f, fd[0], fd[1]);
	f->checkpoint = true;
}

FIXTURE(open_pipe, close_pipe);

/* --- what is printed --------------------------------------------------- */

FIXTURE_TEST(a_message_is_one_line)
{
	static const struct {
		const char *data;
		size_t n;
		bool json, terminal;
		const char *want; /* the end of the line */
	} cases[] = {
		{ "two\nlines\n", 10, false, false, "two\\nlines\\n\n" },
		{ "", 0, false, false, "\n" },
		{ "tab\tand \\ \x1b", 11, false, false, "tab\tand \\ \x1b\n" },
		{ "a\x1b[2J\nb", 7, false, true, "a\\x1b[2J\\nb\n" },
		{ "say \"hi\"\n", 9, true, false,
		  "\",\"origin\":\"127.0.0.1:4000\",\"incarnation\":77,"
		  "\"seq\":9,\"time_ms\":1000,\"hops\":2,"
		  "\"data\":\"say \\\"hi\\\"\\n\"}\n" },
		{ "\xff\x00\xfe", 3, true, false,
		  "\"data\":\"/wD+\",\"encoding\":\"base64\"}\n" },
		{ "\xff\x00\xfe\x01", 4, true, false,
		  "\"data\":\"/wD+AQ==\",\"encoding\":\"base64\"}\n" },
	};

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		struct batch *m = message(f, 9, cases[i].data, cases[i].n);
		struct slice v = batch_all(m);
		struct hash hash = batch_id(m, 9);
		char id[HASH_HEX + 1];
		struct buf b = { 0 };
		size_t n = strlen(cases[i].want);

		output_format(&b, &v, cases[i].json, cases[i].terminal);
		assert_non_null(buf_text(&b));
		assert_true(b.len >= n && (cases[i].json || b.len == n));
		assert_string_equal(buf_text(&b) + b.len - n, cases[i].want);
		hash_format(&hash, id);
		if (cases[i].json)
			assert_memory_equal(buf_text(&b) + 7, id, HASH_HEX);
		buf_free(&b);
		batch_release(m);
	}
}

FIXTURE_TEST(a_frame_may_have_its_fields_in_any_order)
{
	static const char usual[] = "\"seq\":9,\"time\":1000",
			  other[] = "\"time\":1000,\"seq\":9";
	struct batch *m = message(f, 9, "\xff\x00\xfe", 3);
	struct slice v = batch_all(m);
	SCOPED_BUF b = {};
	void *at = (void *)memmem(batch_body(m, 9), batch_body_bytes(m, 9),
				  usual, strlen(usual));

	assert_non_null(at);
	memcpy(at, other, strlen(other));
	output_format(&b, &v, true, false);
	assert_non_null(buf_text(&b));
	assert_non_null(strstr(buf_text(&b), "\"data\":\"/wD+\",\"encoding\""));
	batch_release(m);
}

FIXTURE_TEST(a_message_larger_than_the_queue_is_printed)
{
	static char text[200001], got[200002];

	memset(text, 'x', 200000);
	start(f, 65536, 0, false);
	print(f, 1, text);
	assert_int_equal(output_lost(f->output), 0);
	assert_non_null(fgets(got, 200002, f->in));
	assert_int_equal(strlen(got), 200001);
}

/* Of a line {"name":12,...}. */
static uint64_t number_in(const char *line, const char *name)
{
	const char *at = strstr(line, name);

	assert_non_null(at);
	return strtoull(at + strlen(name), NULL, 10);
}

/* Two runs take turns, in batches that are smaller or larger than the queue. */
FIXTURE_TEST(sleeping_reader_gets_every_message_in_order)
{
	for (unsigned together = 1; together <= 1000; together *= 10) {
		uint64_t next[3] = { 1, 1, 1 }, *run = &f->run.incarnation;

		start(f, 100000, 0, true);
		for (uint64_t i = 1; i <= 1000; i += together)
			for (*run = 1; *run <= 2; ++*run)
				print_together(f, i, i + together - 1,
					       thousand);
		for (int i = 0; i < 2000; i++) {
			const char *line = line_of(f);

			*run = number_in(line, "\"incarnation\":");
			assert_in_range(*run, 1, 2);
			assert_int_equal(number_in(line, "seq\":"),
					 next[*run]++);
		}
		assert_int_equal(output_lost(f->output), 0);
		assert_int_equal(stop(f, SOON), 0);
	}
}

/* --- its end ----------------------------------------------------------- */

FIXTURE_TEST(the_output_ends_after_the_wanted_number)
{
	char got[64];

	start(f, 1 << 20, 2, false);
	print(f, 1, "one");
	print(f, 2, "two");
	print(f, 3, "three");
	EVENTUALLY(atomic_load(&finished_with) == EXIT_DONE);
	stop(f, SOON);
	assert_int_equal(read(f->read_fd, got, sizeof got), 8);
	assert_memory_equal(got, "one\ntwo\n", 8);
}

FIXTURE_TEST(it_may_end_in_the_middle_of_a_batch)
{
	char got[64];

	use_socket_with_checkpoint(f);
	start(f, 1 << 20, 5, false);
	print_together(f, 1, 3, "a");
	print_together(f, 4, 9, "b");
	print_together(f, 10, 12, "c");
	EVENTUALLY(atomic_load(&finished_with) == EXIT_DONE);
	stop(f, SOON);
	assert_int_equal(read(f->read_fd, got, sizeof got), 10);
	assert_memory_equal(got, "a\na\na\nb\nb\n", 10);
	assert_int_equal(atomic_load(&told), 5); /* the others come next time */
}

/* TCP says it in another way than a pipe when something was not read. */
FIXTURE_TEST(a_reader_that_went_away_is_a_quiet_end)
{
	int fd[2];

	for (int socket = 0; socket < 2; socket++) {
		uint64_t seq = 1;

		if (socket)
			tcp_pair(ADDR_V4, fd);
		else
			assert_int_equal(pipe(fd), 0);
		use_instead(f, fd[0], fd[1]);
		atomic_store(&finished_with, -1);
		start(f, 1 << 20, 0, false);
		print(f, seq++, "unread");
		use_instead(f, open("/dev/null", O_RDONLY), dup(f->write_fd));
		/* Of a socket it is known here once the reset has come. */
		EVENTUALLY((print(f, seq++, "to nobody"),
			    atomic_load(&finished_with) != -1));
		assert_int_equal(atomic_load(&finished_with), EXIT_DONE);
		stop(f, clock_ms());
	}
}

FIXTURE_TEST(a_full_disk_is_a_failure)
{
	use_instead(f, dup(f->read_fd), open("/dev/full", O_WRONLY));
	start(f, 1 << 20, 0, false);
	print(f, 1, "nowhere to go");
	EVENTUALLY(atomic_load(&finished_with) == EXIT_OUTPUT);
}

FIXTURE_TEST(closing_does_not_wait_for_a_reader_that_sleeps)
{
	int64_t until_ms = SOON;
	uint64_t left;

	for (unsigned together = 1; together <= 1000; together *= 10) {
		use_socket_with_checkpoint(f);
		start(f, 16 << 20, 0, false);
		atomic_store(&told, 0);
		for (uint64_t i = 1; i <= 1000; i += together)
			print_together(f, i, i + together - 1, thousand);
		left = stop(f, clock_ms() + 50);
		assert_true(left > 0);
		/* To the line: who was away goes on from there. */
		assert_int_equal(atomic_load(&told), 1000 - left);
	}
	assert_true(clock_ms() < until_ms);
}

/* --- what nobody has any more ------------------------------------------ */

static void lose(struct fixture *f, uint64_t first, uint64_t last)
{
	struct range r = { .run = f->run, .first = first, .last = last };

	put(f, (struct sub_event){ SUB_GAP, CLAIM_OWED, .range = r });
}

/* Behind the messages before it. */
static void expect_gap(struct fixture *f, uint64_t first, uint64_t last)
{
	const char *line = line_of(f);
	char want[256];

	while (strstr(line, "\"seq\":") != NULL)
		line = line_of(f);
	snprintf(want, sizeof want,
		 "{\"event\":\"gap\",\"origin\":\"127.0.0.1:4000\","
		 "\"incarnation\":77,\"first\":%llu,\"last\":%llu}\n",
		 (unsigned long long)first, (unsigned long long)last);
	assert_string_equal(line, want);
}

/* Of whole runs only the time is known. */
FIXTURE_TEST(missed_period_is_printed_as_json_or_on_stderr)
{
	struct period v = { 1764000000000, 1764000060500 };
	struct buf b = { 0 };

	catch_stderr();
	start(f, 1 << 20, 0, true);
	put(f, (struct sub_event){ .kind = SUB_CURRENT });
	put(f, (struct sub_event){ .kind = SUB_BEHIND });
	put(f, (struct sub_event){ .kind = SUB_CURRENT,
				   .period.to_ms = clock_ms() });
	print(f, 1, "one");
	assert_non_null(strstr(line_of(f), "missed"));
	assert_non_null(strstr(line_of(f), "one"));
	output_format_missed(&b, &v, true);
	output_format_missed(&b, &v, false);
	assert_string_equal(buf_text(&b), "{\"event\":\"missed\","
					  "\"from_ms\":1764000000000,"
					  "\"to_ms\":1764000060500}\n");
	buf_free(&b);
	assert_string_equal(caught_stderr(),
			    "peer: messages from 2025-11-24T16:00:00.000Z to "
			    "2025-11-24T16:01:00.500Z lost in the network, no "
			    "longer available from any peer\n");
}

FIXTURE_TEST(what_is_lost_stands_in_its_place_or_on_stderr)
{
	catch_stderr();
	for (int json = 1; json >= 0; json--) {
		start(f, 1 << 20, 0, json);
		print(f, 1, "one");
		lose(f, 2, 4);
		print(f, 5, "five");
		assert_non_null(strstr(line_of(f), "one"));
		if (json) {
			expect_gap(f, 2, 4);
			assert_string_equal(caught_stderr(), "");
		}
		assert_non_null(strstr(line_of(f), "five"));
		assert_int_equal(output_lost(f->output), 0); /* not here */
		stop(f, SOON);
	}
	assert_string_equal(
		release_stderr(),
		"peer: 3 messages lost in the network, no longer available "
		"from any peer: 127.0.0.1:4000 seq 2 to 4\n");
}

FIXTURE_TEST(evicted_messages_enter_the_checkpoint_only_through_a_daemon)
{
	catch_stderr();
	f->checkpoint = true;
	for (int attached = 1; attached >= 0; attached--) {
		f->peer.run.attached = attached;
		atomic_store(&told, 0);
		start(f, 1 << 20, 0, true);
		put(f, (struct sub_event){ SUB_SKIPPED,
					   .range = { f->run, 1, 1 } });
		lose(f, 2, 3);
		put(f, (struct sub_event){ SUB_GAP, .evicted = true,
					   .range = { f->run, 4, 7 } });
		expect_gap(f, 2, 3);
		expect_gap(f, 4, 7);
		assert_int_equal(output_lost(f->output), 4);
		stop(f, SOON);
		assert_int_equal(atomic_load(&told), attached ? 7 : 3);
	}
	assert_non_null(strstr(caught_stderr(), "4 messages not printed"));
}

/* --- a slow reader ----------------------------------------------------- */

static void *read_everything(void *arg)
{
	char junk[65536];

	while (read(*(int *)arg, junk, sizeof junk) > 0)
		;
	return NULL;
}

FIXTURE_TEST(close_writes_the_backlog_to_a_reader_that_wakes_up)
{
	pthread_t reader;

	start(f, 4 << 20, 0, false);
	print_until_slow(f, 1);
	assert_ok(
		thread_start(&reader, read_everything, &f->read_fd, "reader"));
	assert_int_equal(stop(f, SOON), 0);
	use_instead(f, dup(f->read_fd), open("/dev/null", O_WRONLY));
	thread_join(reader);
}

/* --- a pipe with a checkpoint ------------------------------------------- */

static int unread(const struct fixture *f)
{
	int bytes = 0;

	assert_int_equal(ioctl(f->read_fd, FIONREAD, &bytes), 0);
	return bytes;
}

static int pipe_size(const struct fixture *f)
{
	return fcntl(f->read_fd, F_GETPIPE_SZ);
}

/* Queues three lines "job", and waits until the first is in the pipe. */
static void offer_jobs(struct fixture *f)
{
	int before = unread(f);

	f->checkpoint = true;
	start(f, 1 << 20, 0, false);
	print_together(f, 1, 3, "job");
	EVENTUALLY(unread(f) > before);
}

/* Reads as a buffered reader does: all that is there, and at least a byte. */
static const char *gulp(struct fixture *f)
{
	static char got[65536];
	ssize_t n = read(f->read_fd, got, sizeof got - 1);

	assert_compare(n, >, 0);
	got[n] = '\0';
	return got;
}

FIXTURE_TEST(a_buffered_reader_gets_one_line_at_a_time)
{
	offer_jobs(f);
	for (unsigned taken = 0; taken < 3; taken++) {
		EVENTUALLY(unread(f) > 0);
		assert_int_equal(atomic_load(&told), taken);
		assert_false(output_is_empty(f->output));
		assert_string_equal(gulp(f), "job\n");
	}
	EVENTUALLY(output_is_empty(f->output));
	assert_int_equal(atomic_load(&told), 3);
}

FIXTURE_TEST(the_pipe_is_shrunk_only_until_the_stop)
{
	int size = fcntl(f->read_fd, F_SETPIPE_SZ, 2 * pipe_size(f));

	offer_jobs(f);
	EVENTUALLY(pipe_size(f) == getpagesize());
	for (int i = 0; i < 3; i++)
		gulp(f);
	stop(f, SOON);
	assert_int_equal(pipe_size(f), size);
}

FIXTURE_TEST(a_stop_takes_an_untouched_line_back)
{
	offer_jobs(f);
	gulp(f);
	EVENTUALLY(unread(f) > 0);
	stop(f, clock_ms());
	assert_int_equal(unread(f), 0);
	assert_int_equal(atomic_load(&told), 1);
}

/* The end is decided while the line is unread, so the output thread never
 * reaches the event behind it. */
FIXTURE_TEST(a_stop_records_the_skipped_messages_behind_the_last_line)
{
	f->checkpoint = true;
	start(f, 1 << 20, 0, false);
	print(f, 2, "job");
	put(f, (struct sub_event){ .kind = SUB_SKIPPED,
				   .range = { f->run, 3, 5 } });
	EVENTUALLY(unread(f) > 0);
	f->peer.status = EXIT_DONE;
	assert_string_equal(gulp(f), "job\n");
	stop(f, SOON);
	assert_int_equal(atomic_load(&told), 1 + 3);
}

FIXTURE_TEST(a_stop_leaves_a_begun_line_whole_and_does_not_count_it)
{
	char first;

	offer_jobs(f);
	assert_int_equal(read(f->read_fd, &first, 1), 1);
	stop(f, clock_ms());
	assert_string_equal(gulp(f), "ob\n");
	assert_int_equal(atomic_load(&told), 0);
}

/* The other writer's line is as long as ours, which the reader has taken. */
FIXTURE_TEST(a_stop_leaves_the_line_of_another_writer)
{
	char ours[4];

	offer_jobs(f);
	assert_int_equal(write(f->write_fd, "log\n", 4), 4);
	assert_int_equal(read(f->read_fd, ours, 4), 4);
	stop(f, clock_ms());
	assert_int_equal(unread(f), 4);
	assert_string_equal(gulp(f), "log\n");
}

FIXTURE_TEST(a_line_that_its_reader_leaves_behind_does_not_count)
{
	offer_jobs(f);
	use_instead(f, open("/dev/null", O_RDONLY), dup(f->write_fd));
	EVENTUALLY(atomic_load(&finished_with) == EXIT_DONE);
	assert_int_equal(stop(f, SOON), 0);
	assert_int_equal(atomic_load(&told), 0);
}

FIXTURE_TEST(a_long_line_enters_a_shrunk_pipe_whole_and_is_taken_back)
{
	static char text[20000];

	memset(text, 'x', sizeof text - 1);
	offer_jobs(f);
	EVENTUALLY(pipe_size(f) == getpagesize());
	print(f, 4, text);
	for (int i = 0; i < 3; i++)
		gulp(f);
	EVENTUALLY(unread(f) > 0);
	assert_int_equal(unread(f), sizeof text);
	stop(f, clock_ms());
	assert_int_equal(unread(f), 0);
	assert_int_equal(atomic_load(&told), 3);
}

FIXTURE_TEST(a_reader_that_waits_for_our_end_gets_all_lines)
{
	int size = pipe_size(f);

	f->late_ms = 20;
	assert_int_equal(write(f->write_fd, "head\n", 5), 5);
	offer_jobs(f);
	EVENTUALLY(atomic_load(&told) == 3);
	assert_int_equal(pipe_size(f), size);
	stop(f, SOON);
	assert_string_equal(gulp(f), "head\njob\njob\njob\n");
}

FIXTURE_TEST(a_reader_that_has_begun_is_never_taken_for_a_late_one)
{
	f->late_ms = 1500;
	offer_jobs(f);
	gulp(f);
	(void)poll(NULL, 0, 1800);
	assert_string_equal(gulp(f), "job\n");
}

/* --- a pipe with a checkpoint, whose reader lags ------------------------ */

constexpr size_t PIPEFUL = 65536;
constexpr size_t JOB_BYTES = 4;
constexpr size_t JOBS = 60000;

/* Queues lines "job" until the queue is over half full, and reads those that
 * come one at a time in any case. Returns the bytes read. */
static size_t offer_backlog(struct fixture *f)
{
	size_t bytes = 0;

	f->checkpoint = true;
	start(f, 16 << 20, 0, false);
	for (uint64_t seq = 1; seq < JOBS; seq += 100)
		print_together(f, seq, seq + 99, "job");
	for (; bytes < 16 * JOB_BYTES; bytes += JOB_BYTES)
		assert_string_equal(gulp(f), "job\n");
	return bytes;
}

FIXTURE_TEST(a_lagging_reader_gets_many_lines_at_a_time_until_it_has_caught_up)
{
	size_t bytes = offer_backlog(f), reads = 0;

	for (; bytes < JOBS * JOB_BYTES; reads++)
		bytes += strlen(gulp(f));
	assert_compare(reads, <, 50);
	EVENTUALLY(output_is_empty(f->output));
	assert_int_equal(atomic_load(&told), JOBS);
	(void)poll(NULL, 0, 1100);
	print_together(f, JOBS + 1, JOBS + 3, "job");
	assert_string_equal(gulp(f), "job\n");
}

FIXTURE_TEST(a_stop_keeps_a_pipeful_uncounted_and_leaves_only_the_begun_line)
{
	size_t bytes = offer_backlog(f);
	char part[JOB_BYTES * 10 + 1];

	while (bytes < 2 * PIPEFUL)
		bytes += strlen(gulp(f));
	for (;;) {
		EVENTUALLY(unread(f) > 0);
		if ((size_t)unread(f) > JOB_BYTES)
			break;
		bytes += strlen(gulp(f));
	}
	assert_int_equal(read(f->read_fd, part, sizeof part), sizeof part);
	stop(f, clock_ms());
	assert_string_equal(gulp(f), "ob\n");
	assert_int_equal(atomic_load(&told),
			 (bytes + sizeof part - PIPEFUL) / JOB_BYTES);
}

FIXTURE_TEST(a_lagging_reader_that_ends_at_once_keeps_its_single_lines)
{
	size_t bytes = offer_backlog(f);

	assert_compare(strlen(gulp(f)), >, 1000);
	use_instead(f, open("/dev/null", O_RDONLY), dup(f->write_fd));
	EVENTUALLY(atomic_load(&finished_with) == EXIT_DONE);
	stop(f, SOON);
	assert_int_equal(atomic_load(&told), bytes / JOB_BYTES);
}
