#include "io/os/tree_entries.h"

#include "test.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

TEST(a_failed_listing_leaves_no_descriptor_open)
{
	int file = open("/dev/null", O_RDONLY), lowest_free = dup(file);
	struct buf names = { 0 };

	assert_int_equal(close(lowest_free), 0);
	assert_false(tree_list(file, &names));
	assert_int_equal(errno, ENOTDIR);
	assert_int_equal(fcntl(lowest_free, F_GETFD), -1);
	close(file);
}
