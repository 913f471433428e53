#include "engine/posts/post_path.h"

#include "test.h"

#include <errno.h>
#include <unistd.h>

/* Any beginning of this path would name the root folder. */
TEST(a_path_that_is_too_long_names_no_file)
{
	static char slashes[2 * PATH_MAX];
	struct post_path p;

	memset(slashes, '/', sizeof slashes - 1);
	assert_int_equal(
		access(post_path("%.*s", PATH_MAX - 1, slashes).s, F_OK), 0);
	p = post_path("%s%d", slashes, 7);
	assert_int_equal(strlen(p.s), sizeof p.s - 1);
	assert_int_equal(access(p.s, F_OK), -1);
	assert_int_equal(errno, ENAMETOOLONG);
}
