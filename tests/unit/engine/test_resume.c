#include "engine/client/resume.h"

#include "base/crypto.h"
#include "engine/delivery/checkpoint.h"
#include "io/os/clock.h"
#include "io/os/state.h"

#include "scarce.h"
#include "sockets.h"

#include <errno.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

/* A receiver that was never started: only its memory of what it printed. */
struct fixture {
	struct member member;
	struct config config;
	struct resume *resume;
	struct state *files; /* the test's own view of the directory */
	int output_fd;
	struct node_options node; /* what the last open told it */
	char dir[ROOM_MAX];
};

static void open_room(struct fixture *f)
{
	struct buf why = { 0 };

	room_make(f->dir);
	config_init(&f->config);
	strcpy(f->config.peer.state_dir, f->dir);
	f->member.config = &f->config;
	f->member.opened = true;
	f->member.sub = sub_new(
		&(struct sub_options){ .config = &f->config, .filter = "" });
	f->output_fd = -1;
	f->node.self.incarnation = 100;
	assert_ok(state_open(&f->files, f->dir, &why));
}

static void close_room(struct fixture *f)
{
	state_close(f->files);
	sub_free(f->member.sub);
	room_remove(f->dir);
}

static struct range range_of(unsigned run, uint64_t first, uint64_t last)
{
	struct range r = { .first = first, .last = last };

	r.run.addr = (struct addr){ .ip = { 10, 0, (uint8_t)(run >> 8),
					    (uint8_t)run },
				    .port = (uint16_t)(1 + (run >> 16)),
				    .family = ADDR_V4 };
	r.run.incarnation = 7;
	return r;
}

static bool is_idle(void *ctx)
{
	(void)ctx;
	return false;
}

static void begin(struct fixture *f)
{
	struct resume_options o = {
		"printed", f->output_fd, .is_idle = is_idle
	};
	struct buf why = { 0 };

	assert_ok(resume_open(&f->resume, &o, &f->member, &f->node, &why));
}

static void go_on(struct fixture *f)
{
	resume_tend(f->resume, &(struct pollfd){ .revents = POLLIN });
}

static void note(struct fixture *f, unsigned run, uint64_t first, uint64_t last)
{
	struct range r = range_of(run, first, last);

	resume_record(f->resume, &r);
}

/* Of that run exactly first .. last is known to have been printed. */
static void expect(const struct fixture *f, unsigned run, uint64_t first,
		   uint64_t last)
{
	struct range want = range_of(run, first, last);
	unsigned found = 0;

	for (size_t i = 0; i < f->node.taken_count; i++) {
		const struct range *r = &f->node.taken[i];

		if (!identity_equal(&r->run, &want.run))
			continue;
		assert_int_equal(r->first, first);
		assert_int_equal(r->last, last);
		found++;
	}
	assert_int_equal(found, 1);
}

static void note_five(struct fixture *f)
{
	begin(f);
	note(f, 1, 1, 5);
	resume_close(f->resume);
}

static void expect_five(struct fixture *f)
{
	begin(f);
	expect(f, 1, 1, 5);
	resume_close(f->resume);
}

/* In the way of every new file, as a full disk is. */
static void block_new_file(struct fixture *f)
{
	assert_int_equal(mkdir(state_path(f->files, "printed.new"), 0700), 0);
}

static void unblock_new_file(struct fixture *f)
{
	assert_int_equal(rmdir(state_path(f->files, "printed.new")), 0);
}

/* Nothing more of that resource; what it was. */
static struct rlimit forbid(__rlimit_resource_t what)
{
	struct rlimit before, none;

	assert_int_equal(getrlimit(what, &before), 0);
	none = (struct rlimit){ 0, before.rlim_max };
	assert_int_equal(setrlimit(what, &none), 0);
	return before;
}

FIXTURE(open_room, close_room);

FIXTURE_TEST(the_next_run_knows_what_was_printed)
{
	begin(f);
	assert_int_equal(f->node.taken_count, 0);
	note(f, 1, 1, 5);
	note(f, 2, 1, 1);
	note(f, 1, 6, 9);
	/* Each "echo ... | peer --send" is a run. */
	for (unsigned run = 3; run <= 60000; run++)
		note(f, run, 1, 1);
	resume_close(f->resume);
	begin(f);
	assert_int_equal(f->node.taken_count, 60000);
	expect(f, 1, 1, 9);
	expect(f, 2, 1, 1);
	resume_close(f->resume);
}

static void note_runs(struct fixture *f, unsigned first, unsigned last)
{
	for (unsigned run = first; run <= last; run++)
		note(f, run, 1, 1);
	go_on(f);
}

FIXTURE_TEST(the_checkpoint_keeps_the_newest_runs_of_two_tables_whole)
{
	f->config.gossip.runs_max = 66000;
	begin(f);
	note_runs(f, 1, 66000);
	note(f, 1, 3, 3);
	note_runs(f, 66001, 132000);
	resume_close(f->resume);
	begin(f);
	assert_int_equal(f->node.taken_count, 132000);
	assert_int_equal(f->node.taken[0].run.addr.ip[3], 3);
	resume_close(f->resume);
}

FIXTURE_TEST(a_renewal_does_not_commit_a_message)
{
	struct range old = range_of(1, 1, 5), open = range_of(2, 1, 1);

	begin(f);
	resume_renew(f->resume, &old);
	resume_note(f->resume, &open);
	resume_renew(f->resume, &open);
	resume_close(f->resume);
	expect_five(f);
	assert_int_equal(f->node.taken_count, 1);
}

static struct fixture *watched;
static off_t size_at_sync;

static off_t checkpoint_size(struct fixture *f)
{
	struct stat st;

	return stat(state_path(f->files, "printed"), &st) == 0 ? st.st_size : 0;
}

/* Replaces the function of libc. */
int fdatasync(int fd)
{
	if (watched != NULL && fd == watched->output_fd)
		size_at_sync = checkpoint_size(watched);
	return 0;
}

FIXTURE_TEST(an_output_file_is_synced_before_the_checkpoint_is_replaced)
{
	FILE *out = tmpfile();

	f->output_fd = fileno(out);
	begin(f);
	note(f, 1, 1, 5);
	go_on(f);
	note(f, 1, 6, 9);
	watched = f;
	resume_close(f->resume);
	watched = NULL;
	fclose(out);
	assert_true(size_at_sync > checkpoint_size(f));
}

static ino_t checkpoint_inode(struct fixture *f)
{
	struct stat st;

	assert_int_equal(stat(state_path(f->files, "marks"), &st), 0);
	return st.st_ino;
}

static bool fsync_fails;

/* Replaces the function of libc. */
int fsync(int fd)
{
	(void)fd;
	errno = EIO;
	return fsync_fails ? -1 : 0;
}

FIXTURE_TEST(a_checkpoint_is_written_again_after_a_failed_sync)
{
	struct checkpoint t = { .state = f->files,
				.name = "marks",
				.log = &f->member.log,
				.output_fd = -1 };
	struct range range = range_of(1, 1, 5);
	struct buf ranges = { 0 };
	ino_t first;

	assert_ok(checkpoint_open(&t, &ranges, NULL));
	first = checkpoint_inode(f);
	checkpoint_add(&t, &range);
	checkpoint_sync(&t);
	assert_int_equal(checkpoint_inode(f), first);
	checkpoint_add(&t, &range);
	fsync_fails = true;
	checkpoint_sync(&t);
	fsync_fails = false;
	checkpoint_sync(&t);
	assert_int_not_equal(checkpoint_inode(f), first);
	checkpoint_close(&t);
	buf_free(&ranges);
}

/* A line as it stands in the file, with the hash at its end. */
static void add_line(struct buf *b, const char *line)
{
	struct hash hash = hash_of(line, strlen(line));
	char hex[HASH_HEX + 1];

	hash_format(&hash, hex);
	buf_fmt(b, "%s%.8s\n", line, hex);
}

/* Since when messages that are gone are missed: an hour ago, as the last line
 * says. Files of older releases do not say it. */
FIXTURE_TEST(the_file_tells_until_when_all_was_printed)
{
	for (unsigned old = 0; old < 2; old++) {
		int64_t until = clock_wall_ms() - 3600000;
		struct buf b = { 0 };
		char line[80];

		snprintf(line, sizeof line, "10.0.0.1:1 7 1 5 %lld ",
			 (long long)until);
		add_line(&b, old ? "seedpeer-printed-1 50 "
				 : "seedpeer-printed-1 50 60 ");
		add_line(&b, old ? "10.0.0.1:1 7 1 5 " : line);
		assert_ok(state_write(f->files, "printed", b.data, b.len));
		buf_free(&b);
		for (unsigned again = 0; again < 2; again++) {
			int64_t ago_ms;

			begin(f);
			expect(f, 1, 1, 5);
			assert_int_equal(f->node.taken_since, 50);
			ago_ms = clock_ms() - f->node.taken_ms;
			if (old)
				assert_int_equal(f->node.taken_ms, INT64_MAX);
			else
				assert_in_range(ago_ms, 3600000, 3660000);
			resume_close(f->resume);
		}
	}
}

FIXTURE_TEST(own_runs_count_only_if_they_said_something)
{
	f->node.self.addr = range_of(1, 1, 1).run.addr;
	f->member.memory.last = (struct facts){ .port = 5, .incarnation = 98 };
	begin(f);
	assert_int_equal(f->node.taken_count, 0);
	resume_close(f->resume);
	f->member.memory.last.incarnation = 99;
	f->member.memory.last.published = 1;
	begin(f);
	assert_int_equal(f->node.taken_count, 1);
	assert_int_equal(f->node.taken[0].run.incarnation, 99);
	resume_close(f->resume);
}

/* That is tried again only when there is more: else it would be read, and
 * complained about, every two seconds. */
FIXTURE_TEST(also_when_the_file_cannot_be_written_anew)
{
	begin(f);
	block_new_file(f);
	for (unsigned run = 0; run < 50000; run++)
		note(f, run, 1, 1);
	go_on(f);
	assert_int_equal(resume_watch(f->resume, &(struct pollfd){ 0 }), -1);
	note(f, 50000, 1, 5);
	resume_close(f->resume);
	unblock_new_file(f);
	begin(f);
	expect(f, 0, 1, 1);
	expect(f, 50000, 1, 5);
	resume_close(f->resume);
}

FIXTURE_TEST(a_new_checkpoint_starts_with_its_program)
{
	int64_t first_ms = clock_ms(), wall_ms = clock_wall_ms(), slack_ms;

	f->member.started_ms = first_ms - 5000;
	f->node.self.incarnation = (uint64_t)wall_ms;
	begin(f);
	slack_ms = clock_ms() - first_ms + 2; /* both clocks round down */
	assert_in_range(f->node.taken_since, wall_ms - 5000 - slack_ms,
			wall_ms - 5000 + slack_ms);
	resume_close(f->resume);
}

/* The runs that began since the first start are followed. */
static void expect_good_file(struct fixture *f)
{
	f->node.self.incarnation = 200;
	begin(f);
	assert_int_equal(f->node.taken_since, 100);
	assert_false(state_has(f->files, "printed.bad"));
}

FIXTURE_TEST(the_first_file_may_come_late)
{
	block_new_file(f);
	begin(f);
	for (unsigned run = 1; run <= 2; run++) {
		note(f, run, 1, 5);
		go_on(f);
	}
	resume_close(f->resume);
	unblock_new_file(f);
	expect_good_file(f);
	expect(f, 1, 1, 5);
	expect(f, 2, 1, 5);
	resume_close(f->resume);
}

FIXTURE_TEST(a_full_disk_leaves_no_damaged_file)
{
	struct rlimit before;

	signal(SIGXFSZ, SIG_IGN);
	before = forbid(RLIMIT_FSIZE);
	note_five(f);
	begin(f);
	note(f, 1, 1, 5);
	go_on(f);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
	resume_close(f->resume);
	expect_good_file(f);
	expect(f, 1, 1, 5);
	resume_close(f->resume);
}

/* A kill leaves a part of a line, and a power cut may leave zeros. */
FIXTURE_TEST(an_unfinished_line_spoils_no_later_one_on_a_full_disk)
{
	static const struct plain_text tails[] = { { "10.0.0.9:1 7", 12 },
						   { "1", 1 },
						   { "\0\0\0", 3 } };

	note_five(f);
	for (unsigned i = 0; i < COUNT_OF(tails); i++) {
		off_t whole = checkpoint_size(f);

		assert_ok(state_append(f->files, "printed", tails[i].at,
				       tails[i].n));
		block_new_file(f);
		begin(f);
		assert_int_equal(checkpoint_size(f), whole);
		note(f, 2 + i, 1, 3);
		resume_close(f->resume);
		unblock_new_file(f);
		expect_good_file(f);
		expect(f, 1, 1, 5);
		expect(f, 2 + i, 1, 3);
		resume_close(f->resume);
	}
}

FIXTURE_TEST(a_damaged_file_is_used_until_it_can_be_replaced)
{
	static const char damage[] = "junk\n10.0.0.9:1 7";

	note_five(f);
	assert_ok(state_append(f->files, "printed", damage, sizeof damage - 1));
	block_new_file(f);
	for (unsigned run = 2; run <= 3; run++) {
		begin(f);
		assert_int_equal(f->node.taken_count, run - 1);
		note(f, run, 1, 3);
		resume_close(f->resume);
		assert_false(state_has(f->files, "printed.bad"));
	}
	unblock_new_file(f);
	expect_five(f);
	assert_int_equal(unlink(state_path(f->files, "printed.bad")), 0);
	expect_good_file(f);
	expect(f, 2, 1, 3);
	expect(f, 3, 1, 3);
	resume_close(f->resume);
}

FIXTURE_TEST(a_pipe_in_place_of_the_file_blocks_no_append)
{
	assert_int_equal(mkfifo(state_path(f->files, "printed"), 0600), 0);
	block_new_file(f);
	begin(f);
	note(f, 1, 1, 5);
	go_on(f);
	unblock_new_file(f);
	resume_close(f->resume);
	expect_five(f);
}

/* Without the name, --skip-history would start afresh. A symbolic link is set
 * aside by a hard link, and a folder by a rename. */
FIXTURE_TEST(an_unreadable_file_keeps_its_name_until_it_can_be_replaced)
{
	for (unsigned is_folder = 0; is_folder < 2; is_folder++) {
		const char *path = state_path(f->files, "printed");

		assert_int_equal(is_folder ? mkdir(path, 0700)
					   : symlink("other", path),
				 0);
		block_new_file(f);
		begin(f);
		note(f, 1, 1, 3);
		go_on(f);
		assert_true(state_has(f->files, "printed"));
		assert_false(state_has(f->files, "printed.bad"));
		unblock_new_file(f);
		note(f, 1, 4, 5);
		go_on(f);
		assert_int_equal(remove(state_path(f->files, "printed.bad")),
				 0);
		resume_close(f->resume);
		expect_five(f);
		assert_int_equal(unlink(state_path(f->files, "printed")), 0);
	}
}

FIXTURE_TEST(without_memory_or_descriptors_it_forgets_nothing_old)
{
	struct rlimit before;
	long failed = 1;

	note_five(f);
	for (long n = 0; failed > 0; n++) {
		begin(f);
		note(f, 2, 1, 1);
		scarce_after(n, false);
		resume_close(f->resume);
		failed = scarce_end();
		expect_five(f);
	}
	begin(f);
	before = forbid(RLIMIT_NOFILE);
	resume_close(f->resume);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
	expect_five(f);
}
