#include "io/os/modes.h"

#include "test.h"

#include <unistd.h>

#define ME 1000
#define OTHER 1001
#define FS_GROUP 64123

/* tests/rules.mk wraps the real function with this. */
int __wrap_getgroups(int size, gid_t groups[]);

int __wrap_getgroups(int size, gid_t groups[])
{
	assert_compare(size, >=, 2);
	groups[0] = FS_GROUP;
	groups[1] = FS_GROUP + 1;
	return 2;
}

TEST(only_the_whole_addition_of_the_kubelet_is_ignored)
{
	static const struct {
		mode_t type, mode;
		uid_t owner;
		mode_t judged;
	} rows[] = {
		{ S_IFDIR, 02770, ME, 0700 },  { S_IFDIR, 02775, 0, 0705 },
		{ S_IFDIR, 02777, ME, 0707 },  { S_IFDIR, 0770, ME, 0770 },
		{ S_IFDIR, 02730, ME, 02730 }, { S_IFDIR, 0750, 0, 0750 },
		{ S_IFREG, 0660, ME, 0600 },   { S_IFREG, 0664, ME, 0604 },
		{ S_IFREG, 0670, ME, 0610 },   { S_IFREG, 0640, ME, 0640 },
		{ S_IFREG, 0620, ME, 0620 },   { S_IFREG, 0440, 0, 0400 },
		{ S_IFREG, 0640, 0, 0600 },    { S_IFREG, 0660, 0, 0600 },
		{ S_IFREG, 0644, 0, 0604 },    { S_IFREG, 0460, 0, 0460 },
	};

	EACH_ROW (i, rows) {
		struct stat st = { .st_mode = rows[i].type | rows[i].mode,
				   .st_uid = rows[i].owner };

		assert_int_equal(modes_without_fs_group(&st),
				 rows[i].type | rows[i].judged);
	}
}

TEST(it_is_ignored_only_in_a_pod_that_has_the_group)
{
	struct stat st = { .st_mode = S_IFREG | 0660, .st_gid = getegid() };

	assert_int_equal(modes_judged(&st), st.st_mode);
	assert_int_equal(setenv("KUBERNETES_SERVICE_HOST", "", 1), 0);
	assert_int_equal(modes_judged(&st), st.st_mode);
	assert_int_equal(setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1", 1), 0);
	assert_int_equal(modes_judged(&st), S_IFREG | 0600);
	st.st_gid = FS_GROUP;
	assert_int_equal(modes_judged(&st), S_IFREG | 0600);
	st.st_gid = (gid_t)-2;
	assert_int_equal(modes_judged(&st), st.st_mode);
	assert_int_equal(unsetenv("KUBERNETES_SERVICE_HOST"), 0);
}

TEST(the_advice_keeps_the_state_and_spares_shared_directories)
{
	static const struct {
		const char *path;
		uid_t owner;
		gid_t group;
		mode_t mode, judged;
		const char *advice;
	} rows[] = {
		{ "", ME, ME, 0755, 0755, NULL },
		{ "", ME, OTHER, 02770, 0700, NULL },
		{ "", ME, OTHER, 02770, 02770, "new subdirectory" },
		{ "", ME, OTHER, 0770, 0770, "new subdirectory" },
		{ "", ME, ME, 02777, 0707, "new subdirectory" },
		{ "", ME, ME, 0770, 0770, "chmod 700" },
		{ "/var/lib/seedpeer", OTHER, OTHER, 0700, 0700, "chown" },
		{ "/data/state", 0, OTHER, 02770, 0700, "chown" },
		{ "/data/state", OTHER, OTHER, 02775, 0705, "chown" },
		{ "/data", 0, 0, 0755, 0755, "chown" },
		{ "/data", 0, OTHER, 02775, 0705, "new directory" },
		{ "/data", 0, 0, 0777, 0777, "new directory" },
		{ "/tmp", 0, 0, 01777, 01777, "new directory" },
		{ "/var/lib", 0, 0, 0755, 0755, "new directory" },
		{ "/", 0, 0, 0755, 0755, "new directory" },
	};

	EACH_ROW (i, rows) {
		struct stat st = { .st_mode = S_IFDIR | rows[i].mode,
				   .st_uid = rows[i].owner,
				   .st_gid = rows[i].group };
		const char *fault = modes_why_not_private(&st, rows[i].judged,
							  rows[i].path, ME, ME);

		if (rows[i].advice == NULL)
			assert_null(fault);
		else
			assert_true(fault != NULL &&
				    strstr(fault, rows[i].advice) != NULL);
	}
}
