#include "io/os/state.h"

#include "sockets.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

/* The names that the linker makes of --wrap=fsync. */
int __real_fsync(int fd);
int __wrap_fsync(int fd);

static int file_error, directory_error; /* instead of what it does; 0: that */

int __wrap_fsync(int fd)
{
	struct stat st;
	int error;

	assert_int_equal(fstat(fd, &st), 0);
	error = S_ISDIR(st.st_mode) ? directory_error : file_error;
	if (error == 0)
		return __real_fsync(fd);
	errno = error;
	return -1;
}

struct fixture {
	char dir[ROOM_MAX];
	char path[128];
};

static void open_room(struct fixture *f)
{
	room_make(f->dir);
	snprintf(f->path, sizeof f->path, "%s/a/b", f->dir);
}

static void close_room(struct fixture *f)
{
	room_remove(f->dir);
}

static struct state *open_state(const struct fixture *f)
{
	struct buf why = { 0 };
	struct state *s = NULL;

	assert_int_equal(state_open(&s, f->path, &why), ERR_OK);
	assert_int_equal(why.len, 0);
	return s;
}

static void expect_refused(const char *path, const char *reason)
{
	struct buf why = { 0 };
	struct state *s = NULL;

	assert_int_equal(state_open(&s, path, &why), ERR_SYSTEM);
	assert_non_null(strstr(buf_text(&why), reason));
	buf_free(&why);
}

static void put(struct state *s, const char *name, const char *text)
{
	assert_int_equal(state_write(s, name, text, strlen(text)), ERR_OK);
}

static void expect(struct state *s, const char *name, const char *text)
{
	char got[64] = "";
	int fd = open(state_path(s, name), O_RDONLY);
	struct stat st;

	assert_true(fd >= 0);
	assert_int_equal(fstat(fd, &st), 0);
	assert_int_equal(st.st_mode & 07777, 0600);
	assert_true(read(fd, got, sizeof got - 1) >= 0);
	assert_string_equal(got, text);
	close(fd);
}

FIXTURE(open_room, close_room);

FIXTURE_TEST(the_directory_is_made_for_its_user_alone)
{
	mode_t before = umask(002);
	struct stat st;

	for (int i = 0; i < 2; i++) {
		state_close(open_state(f));
		assert_int_equal(stat(f->path, &st), 0);
		assert_int_equal(st.st_mode & 07777, 0700);
		strcat(f->path, "/c//"); /* the next one ends with slashes */
	}
	umask(before);
}

FIXTURE_TEST(one_daemon_at_a_time_has_it_and_nobody_else_writes_there)
{
	struct state *s = open_state(f);

	expect_refused(f->path, "another daemon");
	state_close(s);
	state_close(open_state(f));
	assert_int_equal(chmod(f->path, 0770), 0);
	expect_refused(f->path, "chmod 700");
	expect_refused("/dev/null", "Not a directory");
}

FIXTURE_TEST(a_file_is_replaced_as_a_whole)
{
	struct state *s = open_state(f);

	assert_false(state_has(s, "name"));
	put(s, "name", "first, longer");
	assert_true(state_has(s, "name"));
	expect(s, "name", "first, longer");
	put(s, "name", "second");
	expect(s, "name", "second");
	assert_false(state_has(s, "name.new"));
	put(s, "name.new", "left by a crash");
	put(s, "name", "second");
	expect(s, "name", "second");
	/* In the way of the new one. */
	assert_int_equal(mkdir(state_path(s, "name.new"), 0700), 0);
	assert_int_equal(state_write(s, "name", "new", 3), ERR_SYSTEM);
	assert_int_not_equal(errno, 0);
	expect(s, "name", "second");
	state_close(s);
}

/* Network and host file systems know no fsync for directories. */
FIXTURE_TEST(a_file_system_that_cannot_sync_is_no_broken_disk)
{
	static const struct {
		int of_file, of_directory;
		enum err result;
	} t[] = {
		{ 0, EINVAL, ERR_OK },      { 0, ENOTSUP, ERR_OK },
		{ EINVAL, ENOSYS, ERR_OK }, { 0, EIO, ERR_SYSTEM },
		{ EIO, 0, ERR_SYSTEM },     { ENOSPC, EINVAL, ERR_SYSTEM },
	};
	struct state *s = open_state(f);

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		enum err e;

		file_error = t[i].of_file;
		directory_error = t[i].of_directory;
		e = state_write(s, "name", "text", 4);
		file_error = directory_error = 0;
		assert_int_equal(e, t[i].result);
	}
	state_close(s);
}

FIXTURE_TEST(what_cannot_be_looked_at_is_not_missing)
{
	struct state *s = open_state(f);

	put(s, "name", "text");
	assert_true(state_has(s, "name/below")); /* ENOTDIR */
	assert_false(state_has(s, "other"));
	assert_int_equal(symlink("nowhere", state_path(s, "link")), 0);
	assert_true(state_has(s, "link"));
	state_close(s);
}

FIXTURE_TEST(a_file_is_read_as_a_whole_or_not_at_all)
{
	struct state *s = open_state(f);
	struct buf b = { 0 };

	assert_int_equal(state_read(s, "name", 10, &b), ERR_NOT_FOUND);
	put(s, "name", "0123456789");
	assert_int_equal(state_read(s, "name", 10, &b), ERR_OK);
	assert_string_equal(buf_text(&b), "0123456789");
	buf_reset(&b);
	assert_int_equal(state_read(s, "name", 9, &b), ERR_TOO_LONG);
	assert_int_equal(mkdir(state_path(s, "other"), 0700), 0);
	assert_int_equal(state_read(s, "other", 9, &b), ERR_SYSTEM);
	assert_int_equal(errno, EISDIR);
	buf_free(&b);
	state_close(s);
}

FIXTURE_TEST(what_is_added_comes_last)
{
	struct state *s = open_state(f);

	assert_int_equal(state_append(s, "name", "one ", 4), ERR_OK);
	assert_int_equal(state_append(s, "name", "two", 3), ERR_OK);
	expect(s, "name", "one two");
	assert_int_equal(mkdir(state_path(s, "other"), 0700), 0);
	assert_int_equal(state_append(s, "other", "x", 1), ERR_SYSTEM);
	state_close(s);
}

FIXTURE_TEST(an_append_that_fits_only_in_part_leaves_nothing)
{
	struct state *s = open_state(f);
	struct rlimit before, tight;
	enum err e;

	put(s, "name", "one ");
	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
	tight = (struct rlimit){ 6, before.rlim_max };
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &tight), 0);
	e = state_append(s, "name", "two", 3);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
	assert_int_equal(e, ERR_SYSTEM);
	expect(s, "name", "one ");
	state_close(s);
}

FIXTURE_TEST(truncation_follows_no_link)
{
	struct state *s = open_state(f);

	put(s, "name", "one two");
	assert_int_equal(symlink("name", state_path(s, "link")), 0);
	state_truncate(s, "link", 1);
	state_truncate(s, "name", 3);
	expect(s, "name", "one");
	state_close(s);
}

FIXTURE_TEST(what_is_set_aside_is_there_for_whoever_looks)
{
	struct state *s = open_state(f);

	for (int i = 0; i < 2; i++) {
		put(s, "name", "damaged");
		state_set_aside(s, "name");
		assert_false(state_has(s, "name"));
		expect(s, "name.bad", "damaged");
	}
	state_close(s);
}
