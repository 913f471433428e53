/* A program may fork while a thread of its peer holds a global lock. The child
 * lacks that thread, and must still be able to start a peer of its own. */
#include "io/transport/packing.h"

#include "keyed_pair.h"
#include "sockets.h"

#include "io/transport/libzstd.h"

#include <sys/wait.h>

#define HANG_SECONDS 60

size_t __wrap_ZSTD_compress2(ZSTD_CCtx *c, void *out, size_t most,
			     const void *in, size_t n);
size_t __real_ZSTD_compress2(ZSTD_CCtx *c, void *out, size_t most,
			     const void *in, size_t n);
bool __wrap_addr_is_among(const struct addr *a, const struct addr *v, size_t n);
bool __real_addr_is_among(const struct addr *a, const struct addr *v, size_t n);

static bool (*childs_work)(void);
static pid_t child;

static void fork_once(void)
{
	bool (*work)(void) = childs_work;

	childs_work = NULL;
	if (work != NULL && (child = fork()) == 0) {
		alarm(HANG_SECONDS);
		_exit(!work());
	}
}

size_t __wrap_ZSTD_compress2(ZSTD_CCtx *c, void *out, size_t most,
			     const void *in, size_t n)
{
	fork_once();
	return __real_ZSTD_compress2(c, out, most, in, n);
}

bool __wrap_addr_is_among(const struct addr *a, const struct addr *v, size_t n)
{
	fork_once();
	return __real_addr_is_among(a, v, n);
}

/* Does the work, and repeats it in a child that is forked under its lock. */
static void fork_during(bool (*work)(void))
{
	int status;

	childs_work = work;
	assert_true(work());
	assert_null(childs_work);
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
}

static bool shape_a_record(void)
{
	static const struct config keyed = { .security.key_file = "key" };
	static const uint8_t zeros[4096];
	struct channel from, to;
	size_t size;

	if (packing_obstacle(&keyed) != NULL)
		return false;
	keyed_pair(&from, &to);
	packing_set(&from, PACKING_LINK_SHAPES);
	size = seal_bytes(&from, zeros, sizeof zeros).iov_len;
	channel_free(&from);
	channel_free(&to);
	return size < sizeof zeros;
}

static bool narrow_a_path(void)
{
	struct addr a;

	return addr_parse("192.0.2.1:80", 12, &a) && path_narrow(&a);
}

TEST(a_child_can_shape_records)
{
	fork_during(shape_a_record);
}

TEST(a_child_can_look_up_narrow_paths)
{
	fork_during(narrow_a_path);
}
