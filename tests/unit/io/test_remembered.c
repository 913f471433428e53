/* Copies of a name's addresses in several folders. test_lookup.c has the tests
 * of a single file. */
#include "io/net/remembered.h"

#include "test.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPIES 3
#define FOLDER "/tmp/seedpeer-remembered-XXXXXX"

static char folders[COPIES][sizeof FOLDER];
static char paths[COPIES][PATH_MAX];

static int make_folders(void **state)
{
	(void)state;
	for (size_t i = 0; i < COPIES; i++) {
		memcpy(folders[i], FOLDER, sizeof FOLDER);
		assert_non_null(mkdtemp(folders[i]));
		(void)snprintf(paths[i], PATH_MAX, "%s/addresses-a",
			       folders[i]);
		remembered_use_folder(folders[i]);
	}
	return 0;
}

static int remove_folders(void **state)
{
	(void)state;
	for (size_t i = 0; i < COPIES; i++) {
		unlink(paths[i]);
		rmdir(folders[i]);
	}
	return 0;
}

TEST_GROUP(make_folders, remove_folders);

/* Writes the address 127.0.0.N into a copy that dates from day N. */
static void put(size_t copy, int n)
{
	struct timespec time = { .tv_sec = (time_t)n * 86400 };
	int fd = open(paths[copy], O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
		      0644);

	assert_compare(fd, >=, 0);
	assert_compare(dprintf(fd, "seedpeer-addresses 1\n127.0.0.%d\n", n), >,
		       0);
	assert_int_equal(futimens(fd, (struct timespec[]){ time, time }), 0);
	close(fd);
}

static void assert_remembers(const char *expected)
{
	struct addresses a = remembered_load_addresses("a");
	char text[ADDR_TEXT_MAX];

	assert_int_equal(a.n, 1);
	addr_format_host(&a.v[0], text);
	assert_string_equal(text, expected);
}

TEST(the_newest_copy_wins_in_any_folder)
{
	static const int days[][COPIES] = { { 1, 2, 3 }, { 1, 3, 2 },
					    { 2, 1, 3 }, { 2, 3, 1 },
					    { 3, 1, 2 }, { 3, 2, 1 } };

	EACH_ROW (i, days) {
		for (size_t copy = 0; copy < COPIES; copy++)
			put(copy, days[i][copy]);
		assert_remembers("127.0.0.3");
	}
}

TEST(only_a_pod_reads_a_copy_that_its_group_may_write)
{
	for (size_t copy = 0; copy < COPIES; copy++)
		put(copy, 1 + (int)copy);
	assert_int_equal(chmod(paths[2], 0664), 0);
	assert_remembers("127.0.0.2");
	assert_int_equal(setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1", 1), 0);
	assert_remembers("127.0.0.3");
	assert_int_equal(unsetenv("KUBERNETES_SERVICE_HOST"), 0);
	assert_int_equal(chmod(paths[2], 0644), 0);
}

TEST(only_an_answer_of_the_name_server_replaces_a_copy)
{
	struct addresses a = { 1, { { { 127, 0, 0, 9 }, .family = ADDR_V4 } } };

	for (size_t copy = 0; copy < COPIES; copy++)
		put(copy, 1);
	remembered_save_addresses("a", &a, false);
	assert_remembers("127.0.0.1");
	remembered_save_addresses("a", &a, true);
	assert_remembers("127.0.0.9");
}

TEST(an_address_that_the_name_has_gained_is_remembered)
{
	struct addresses a = { 2,
			       { { { 127, 0, 0, 1 }, .family = ADDR_V4 },
				 { { 127, 0, 0, 2 }, .family = ADDR_V4 } } };

	for (size_t copy = 0; copy < COPIES; copy++)
		put(copy, 1);
	remembered_save_addresses("a", &a, true);
	assert_int_equal(remembered_load_addresses("a").n, 2);
}

TEST(eight_addresses_of_each_family_are_remembered_in_order)
{
	struct addresses a = { .n = 16 }, back;

	for (size_t i = 0; i < a.n; i++) {
		a.v[i].family = i < 8 ? ADDR_V6 : ADDR_V4;
		memset(a.v[i].ip, 200 + (int)i, i < 8 ? 16 : 4);
	}
	remembered_save_addresses("a", &a, true);
	back = remembered_load_addresses("a");
	assert_int_equal(back.n, a.n);
	for (size_t i = 0; i < a.n; i++)
		assert_true(addr_same_host(&back.v[i], &a.v[i]));
}
