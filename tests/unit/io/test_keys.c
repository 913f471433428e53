#include "io/transport/keys.h"

#include "sockets.h"

#include "io/os/exits.h"
#include "io/transport/holders.h"

#include <errno.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#define KEY_1 "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=\n"
#define KEY_2 "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=\n"

/* The names that the linker makes of --wrap=read. */
ssize_t __real_read(int fd, void *bytes, size_t n);
ssize_t __wrap_read(int fd, void *bytes, size_t n);

/* Every other call is interrupted, and the rest brings little. */
static bool interrupted;
static unsigned reads;

ssize_t __wrap_read(int fd, void *bytes, size_t n)
{
	if (!interrupted)
		return __real_read(fd, bytes, n);
	if (reads++ % 2 == 0) {
		errno = EINTR;
		return -1;
	}
	return __real_read(fd, bytes, n < 7 ? n : 7);
}

struct fixture {
	char room[ROOM_MAX], path[ROOM_MAX + 16];
	struct keys *keys;
};

static void put(const struct fixture *f, const char *text, mode_t mode)
{
	FILE *file;

	/* An earlier call may have left it read-only. */
	assert_true(chmod(f->path, 0600) == 0 || errno == ENOENT);
	file = fopen(f->path, "w");
	assert_non_null(file);
	assert_true(fputs(text, file) >= 0);
	assert_int_equal(fclose(file), 0);
	assert_int_equal(chmod(f->path, mode), 0);
}

static void open_keys(struct fixture *f)
{
	struct buf why = { 0 };

	room_make(f->room);
	snprintf(f->path, sizeof f->path, "%s/key", f->room);
	put(f, KEY_1, 0600);
	assert_ok(keys_open(&f->keys, f->path, &why));
}

static void close_keys(struct fixture *f)
{
	keys_close(f->keys);
	room_remove(f->room);
}

FIXTURE(open_keys, close_keys);

/* With that file: the bytes the keys are made of, in their order, as text. */
static void assert_reloads(struct fixture *f, const char *text, bool is_changed,
			   const char *expected)
{
	char bytes[KEYRING_MAX + 1] = "";
	struct buf why = { 0 };
	struct keyring r;
	bool changed = !is_changed;

	put(f, text, 0400);
	assert_ok(keys_reload(f->keys, &changed, &why));
	assert_int_equal(changed, is_changed);
	keys_copy(f->keys, &r);
	for (size_t i = 0; i < r.n; i++) {
		bytes[i] = (char)('0' + r.v[i].secret[0]);
		assert_true(keys_have(f->keys, &r.v[i].id));
	}
	assert_string_equal(bytes, expected);
}

FIXTURE_TEST(reads_its_file_again)
{
	struct keyring before;

	keys_copy(f->keys, &before);
	assert_reloads(f, KEY_1, false, "1");
	assert_reloads(f, KEY_1 KEY_2, true, "12");
	assert_reloads(f, KEY_2 KEY_1, true, "21");
	assert_reloads(f, KEY_2, true, "2");
	assert_false(keys_have(f->keys, &before.v[0].id));
	/* Who has keys lets nobody look. */
	assert_int_equal(prctl(PR_GET_DUMPABLE, 0, 0, 0, 0), 0);
}

FIXTURE_TEST(only_a_new_primary_key_ends_the_copy_of_the_holders)
{
	struct holders *h = keys_holders(f->keys);

	assert_true(holders_replace(h, "office", HOLDER_ANY));
	assert_reloads(f, KEY_1 KEY_2, true, "12");
	assert_string_equal(holders_find(h, "office").key, HOLDER_ANY);
	assert_reloads(f, KEY_2 KEY_1, true, "21");
	assert_string_equal(holders_find(h, "office").key, "");
}

FIXTURE_TEST(reads_on_when_it_is_interrupted)
{
	struct buf why = { 0 };
	struct keyring r;
	enum err e;

	put(f, KEY_1 KEY_2, 0600);
	interrupted = true;
	e = keys_read(f->path, &r, &why);
	interrupted = false;
	assert_ok(e);
	assert_int_equal(r.n, 2);
}

FIXTURE_TEST(what_is_wrong_leaves_the_old_ones)
{
	static const struct {
		const char *text;
		mode_t mode;
		const char *why;
	} bad[] = {
		{ KEY_2, 0640, "(mode 0640); run chmod 600 on it" },
		{ KEY_2, 0602, "(mode 0602)" },
		{ "", 0600, "is empty" },
		{ "x\n", 0600, "/key:1: not a key" },
	};

	for (size_t i = 0; i < COUNT_OF(bad); i++) {
		struct buf why = { 0 };
		bool changed = false;

		put(f, bad[i].text, bad[i].mode);
		assert_int_not_equal(keys_reload(f->keys, &changed, &why),
				     ERR_OK);
		assert_non_null(strstr(buf_text(&why), bad[i].why));
		assert_false(changed);
		buf_free(&why);
	}
	assert_reloads(f, KEY_1, false, "1");
}

/* systemd gives credentials to root, and lets the service's group read them. */
FIXTURE_TEST(a_credential_may_be_readable_for_others)
{
	static const struct {
		const char *directory, *path;
		mode_t mode;
		bool good;
	} t[] = {
		{ "credentials", "credentials/key", 0440, true },
		{ "credentials", "credentials/key", 0444, true },
		{ "link", "credentials/key", 0440, true },
		{ "credentials/", "credentials/data", 0440, true },
		{ "credentials", "credentials/key", 0460, false },
		{ "credentials", "credentials/../key", 0440, false },
		{ "credentials", "credentials/away", 0440, false },
		{ "credentials", "credentials_too", 0440, false },
		{ "cred", "credentials/key", 0440, false },
		{ "nowhere", "credentials/key", 0440, false },
	};
	char before[256];

	assert_non_null(getcwd(before, sizeof before));
	assert_int_equal(chdir(f->room), 0);
	assert_int_equal(mkdir("credentials", 0700), 0);
	assert_int_equal(mkdir("cred", 0700), 0);
	assert_int_equal(symlink("credentials", "link"), 0);
	assert_int_equal(symlink("key", "credentials/data"), 0);
	assert_int_equal(symlink("../key", "credentials/away"), 0);
	for (size_t i = 0; i < COUNT_OF(t); i++) {
		struct buf why = { 0 };
		struct keyring r;

		snprintf(f->path, sizeof f->path, "%s", t[i].path);
		put(f, KEY_1, t[i].mode);
		assert_int_equal(
			setenv("CREDENTIALS_DIRECTORY", t[i].directory, 1), 0);
		if ((keys_read(t[i].path, &r, &why) == ERR_OK) != t[i].good)
			fail_msg("%s in %s: %s", t[i].path, t[i].directory,
				 t[i].good ? buf_text(&why) : "fine?");
		buf_free(&why);
		assert_int_equal(unsetenv("CREDENTIALS_DIRECTORY"), 0);
		assert_int_equal(chmod(t[i].path, 0600), 0);
	}
	assert_int_equal(chdir(before), 0);
}

FIXTURE_TEST(a_program_starts_without_keys_or_says_why_not)
{
	struct keys *k = f->keys;

	assert_int_equal(keys_start(&k, "test", ""), EXIT_DONE);
	assert_null(k);
	assert_int_equal(keys_start(&k, "test", f->path), EXIT_DONE);
	assert_non_null(k);
	keys_close(k);
	catch_stderr();
	assert_int_equal(keys_start(&k, "test", "/does/not/exist"),
			 EXIT_CONFIG);
	assert_string_equal(
		release_stderr(),
		"test: /does/not/exist: No such file or directory\n");
	assert_null(k);
	keys_close(NULL);
}
