#include "io/os/descriptors.h"

#include <sys/resource.h>

bool descriptor_is_within(int fd, enum descriptor_share share)
{
	struct rlimit limit;

	return getrlimit(RLIMIT_NOFILE, &limit) != 0 ||
	       (rlim_t)fd < limit.rlim_cur / 8 * share;
}
