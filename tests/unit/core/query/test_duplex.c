#include "core/query/duplex.h"

#include "test.h"

#include <sys/param.h>

#define START_MS 1000
#define STREAMS_MAX 15
#define PACKETS_MAX 65536
#define MBIT 125 /* bytes in a millisecond */

static const uint8_t zeros[DUPLEX_WINDOW_BYTES];

static enum err hear(struct duplex *d, int64_t now_ms, unsigned kind, size_t n)
{
	uint8_t head[] = { (uint8_t)kind, (uint8_t)(n >> 16), (uint8_t)(n >> 8),
			   (uint8_t)n };
	enum err e = duplex_receive(d, now_ms, (struct bytes){ head, 4 });

	if (e != ERR_OK || kind != CHUNK_DATA)
		return e;
	return duplex_receive(d, now_ms, (struct bytes){ zeros, n });
}

static void say(struct duplex *d, int64_t now_ms, enum chunk_kind kind,
		size_t n)
{
	uint8_t head[DUPLEX_HEAD_BYTES];

	duplex_say(d, now_ms, (struct chunk){ kind, n }, head);
}

TEST(a_chunk_may_arrive_byte_by_byte)
{
	static const uint8_t wire[] = "\0\0\0\2ab\1\0\0\0\0\0\0\1c\2\0\0\0";
	struct duplex d;

	duplex_init(&d, START_MS);
	for (size_t i = 0; i < sizeof wire - 1; i++) {
		assert_false(d.heard[CHUNK_END]);
		assert_int_equal(duplex_receive(&d, START_MS,
						(struct bytes){ wire + i, 1 }),
				 ERR_OK);
	}
	assert_true(d.heard[CHUNK_END]);
	assert_int_equal(duplex_held(&d).n, 3);
	assert_memory_equal(duplex_held(&d).at, "abc", 3);
	duplex_free(&d);
}

TEST(a_chunk_that_breaks_the_rules_cuts_the_stream)
{
	static const struct {
		const char *name;
		struct chunk allowed, refused;
	} rows[] = {
		{ "beyond the window",
		  { CHUNK_DATA, DUPLEX_WINDOW_BYTES },
		  { CHUNK_DATA, 1 } },
		{ "data after the end", { CHUNK_END, 0 }, { CHUNK_DATA, 1 } },
		{ "more than was sent",
		  { CHUNK_TAKEN, 5 },
		  { CHUNK_TAKEN, 1 } },
		{ "done before the end", { CHUNK_END, 0 }, { CHUNK_DONE, 0 } },
		{ "an unknown kind", { CHUNK_TAKEN, 0 }, { CHUNK_KINDS, 0 } },
	};

	EACH_NAMED_ROW (i, rows) {
		struct chunk good = rows[i].allowed, bad = rows[i].refused;
		struct duplex d;

		duplex_init(&d, START_MS);
		say(&d, START_MS, CHUNK_DATA, 5);
		assert_int_equal(hear(&d, START_MS, good.kind, good.number),
				 ERR_OK);
		/* Only a confirmation returns room. */
		duplex_deliver(&d, duplex_held(&d).n);
		assert_int_equal(hear(&d, START_MS, bad.kind, bad.number),
				 ERR_SYNTAX);
		duplex_free(&d);
	}
}

TEST(the_end_is_confirmed_only_after_the_reader_has_all)
{
	struct duplex d;
	struct chunk c;

	duplex_init(&d, START_MS);
	assert_int_equal(hear(&d, START_MS, CHUNK_DATA, 2), ERR_OK);
	assert_int_equal(hear(&d, START_MS, CHUNK_END, 0), ERR_OK);
	duplex_deliver(&d, 1);
	assert_false(duplex_must_pass_end(&d));
	duplex_deliver(&d, 1);
	assert_true(duplex_must_pass_end(&d));
	assert_false(duplex_owes(&d, START_MS, &c));
	d.end_passed = true;
	assert_true(duplex_owes(&d, START_MS, &c));
	assert_int_equal(c.kind, CHUNK_DONE);
	say(&d, START_MS, CHUNK_DONE, 0);
	assert_compare(duplex_allowance(&d, START_MS, 1), >, 0);
	say(&d, START_MS, CHUNK_END, 0);
	assert_int_equal(duplex_allowance(&d, START_MS, 1), 0);
	assert_false(duplex_is_whole(&d));
	assert_int_equal(hear(&d, START_MS, CHUNK_DONE, 0), ERR_OK);
	assert_true(duplex_is_whole(&d));
	duplex_free(&d);
}

TEST(an_idle_end_pings_after_15_s_and_gives_up_after_60)
{
	struct duplex d;
	struct chunk c;

	duplex_init(&d, 0);
	assert_int_equal(hear(&d, 1000, CHUNK_DATA, 1), ERR_OK);
	duplex_deliver(&d, 1);
	assert_false(duplex_owes(&d, 14999, &c));
	assert_true(duplex_owes(&d, 15000, &c));
	assert_int_equal(c.kind, CHUNK_TAKEN);
	assert_int_equal(c.number, 1);
	say(&d, 15000, c.kind, c.number);
	assert_false(duplex_owes(&d, 29999, &c));
	assert_false(duplex_is_silent(&d, 60999));
	assert_true(duplex_is_silent(&d, 61000));
	duplex_free(&d);
}

/* Sends all that the pace allows, and returns how much is then under way. */
static size_t fill(struct duplex *d, int64_t now_ms)
{
	for (size_t n; (n = duplex_allowance(d, now_ms, 1)) > 0;)
		say(d, now_ms, CHUNK_DATA, n);
	return d->under_way;
}

TEST(the_longest_round_trip_only_triples_the_first_burst)
{
	struct duplex d;

	duplex_init(&d, 0);
	d.rtt_ms = 4000;
	assert_int_equal(fill(&d, 0), 3 * DUPLEX_DATA_MAX);
	duplex_free(&d);
}

TEST(the_late_confirmation_of_a_keystroke_is_no_sign_of_a_queue)
{
	struct duplex d;

	duplex_init(&d, 0);
	d.rtt_ms = 500;
	say(&d, 0, CHUNK_DATA, 1);
	assert_int_equal(hear(&d, 15000, CHUNK_TAKEN, 1), ERR_OK);
	assert_int_equal(fill(&d, 15000), 2 * DUPLEX_DATA_MAX);
	duplex_free(&d);
}

/* --- streams that send without end over one line --- */

/* One direction of the line. Its queue has no limit. */
struct lane {
	struct packet {
		size_t stream;
		struct chunk chunk;
		int64_t due_ms;
	} packets[PACKETS_MAX];
	size_t first, end;
	int64_t busy_us; /* until when it sends the queued packets */
};

static struct {
	size_t streams;
	int64_t rate, round_trip_ms, now_ms;
	bool stalled; /* the readers take nothing */
	struct duplex senders[STREAMS_MAX], readers[STREAMS_MAX];
	struct lane forth, back;
} line;

static void open_line(size_t streams, int64_t rate, int64_t round_trip_ms)
{
	memset(&line, 0, sizeof line);
	line.streams = streams;
	line.rate = rate;
	line.round_trip_ms = round_trip_ms;
	for (size_t i = 0; i < streams; i++) {
		duplex_init(&line.senders[i], 0);
		duplex_init(&line.readers[i], 0);
		line.senders[i].rtt_ms = round_trip_ms;
	}
}

static void close_line(void)
{
	for (size_t i = 0; i < line.streams; i++)
		duplex_free(&line.readers[i]);
}

static void send_chunks(struct lane *l, struct duplex *d, size_t stream)
{
	for (;;) {
		struct chunk c;

		if (!duplex_owes(d, line.now_ms, &c)) {
			c.kind = CHUNK_DATA;
			c.number =
				duplex_allowance(d, line.now_ms, line.streams);
			if (l == &line.back || c.number == 0)
				return;
		}
		say(d, line.now_ms, c.kind, c.number);
		l->busy_us = MAX(l->busy_us, 1000 * line.now_ms);
		if (c.kind == CHUNK_DATA)
			l->busy_us += 1000 * (int64_t)c.number / line.rate;
		assert_compare(l->end - l->first, <, PACKETS_MAX);
		l->packets[l->end++ % PACKETS_MAX] = (struct packet){
			stream, c, l->busy_us / 1000 + line.round_trip_ms / 2
		};
	}
}

static void receive_chunks(struct lane *l, struct duplex *ends)
{
	for (; l->first < l->end; l->first++) {
		struct packet p = l->packets[l->first % PACKETS_MAX];

		if (p.due_ms > line.now_ms)
			return;
		assert_int_equal(hear(&ends[p.stream], line.now_ms,
				      p.chunk.kind, p.chunk.number),
				 ERR_OK);
	}
}

struct measured {
	int64_t percent;  /* of the line's rate that has reached the readers */
	int64_t queue_ms; /* the longest wait of other traffic */
};

static struct measured run_line(int64_t ms)
{
	struct measured m = { 0 };
	int64_t bytes = 0;

	for (int64_t end_ms = line.now_ms + ms; line.now_ms < end_ms;
	     line.now_ms++) {
		receive_chunks(&line.forth, line.readers);
		receive_chunks(&line.back, line.senders);
		for (size_t i = 0; i < line.streams; i++) {
			struct duplex *r = &line.readers[i];
			size_t n = line.stalled ? 0 : duplex_held(r).n;

			duplex_deliver(r, n);
			bytes += (int64_t)n;
			send_chunks(&line.back, r, i);
			send_chunks(&line.forth, &line.senders[i], i);
			assert_false(duplex_is_silent(r, line.now_ms));
		}
		m.queue_ms = MAX(m.queue_ms,
				 line.forth.busy_us / 1000 - line.now_ms);
	}
	m.percent = 100 * bytes / (ms * line.rate);
	return m;
}

TEST(streams_fill_a_line_but_not_its_queue)
{
	static const struct {
		size_t streams;
		int64_t mbits, round_trip_ms, queue_ms;
	} rows[] = {
		{ 1, 1, 20, 700 },   { 1, 1, 150, 600 },  { 15, 1, 20, 900 },
		{ 15, 1, 150, 900 }, { 1, 40, 150, 100 }, { 4, 10, 300, 900 },
	};

	EACH_ROW (i, rows) {
		struct measured m;

		open_line(rows[i].streams, rows[i].mbits * MBIT,
			  rows[i].round_trip_ms);
		(void)run_line(10000);
		m = run_line(10000);
		assert_compare(m.percent, >=, 97);
		assert_compare(m.queue_ms, <=, rows[i].queue_ms);
		close_line();
	}
}

TEST(a_distant_stream_reaches_its_speed_within_2_s)
{
	open_line(1, 40 * MBIT, 150);
	(void)run_line(2000);
	assert_compare(run_line(500).percent, >=, 97);
	close_line();
}

TEST(a_stalled_reader_holds_one_window_and_goes_on_later)
{
	open_line(1, 40 * MBIT, 20);
	(void)run_line(2000);
	line.stalled = true;
	(void)run_line(2 * DUPLEX_SILENT_MS);
	assert_in_range(duplex_held(line.readers).n, DUPLEX_WINDOW_BYTES / 2,
			DUPLEX_WINDOW_BYTES);
	assert_false(duplex_is_silent(line.senders, line.now_ms));
	line.stalled = false;
	(void)run_line(1000);
	assert_compare(run_line(1000).percent, >=, 97);
	close_line();
}

TEST(streams_by_satellite_fill_the_line_within_6_s_and_queue_little)
{
	static const struct {
		size_t streams;
		int64_t mbits;
	} rows[] = { { 1, 8 }, { 1, 1 }, { 15, 1 } };

	EACH_ROW (i, rows) {
		open_line(rows[i].streams, rows[i].mbits * MBIT, 600);
		(void)run_line(6000);
		assert_compare(run_line(6000).percent, >=, 93);
		assert_compare(run_line(10000).queue_ms, <=, 450);
		close_line();
	}
}

TEST(a_stream_that_took_a_queue_for_distance_corrects_itself)
{
	open_line(1, MBIT, 150);
	line.senders[0].rtt_ms = 4000;
	(void)run_line(10000);
	assert_compare(run_line(10000).queue_ms, <=, 600);
	close_line();
}
