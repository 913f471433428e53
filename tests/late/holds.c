/* Named points at which a test can hold a daemon's thread, for as long as it
 * needs. tests/rules.mk links this file with INVARIANTS=yes.
 *
 * A thread stays at the point NAME while the file "hold NAME" exists in the
 * working directory. It creates "held NAME" when it arrives there.
 * LocalHost.held() handles both files.
 *
 * To add a point, wrap a function that is called from another file. If
 * tests/invariants wraps that function already, choose a neighboring one. */
#include "invariants/invariant.h"

#include "engine/files/content_impl.h"
#include "engine/gateway/rpc_post.h"
#include "io/admin/control.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOOK_MS 10
#define HOLD(name) hold("hold " name, "held " name)

WRAP(chmod);
WRAP(control_begin);
WRAP(rpc_post);
WRAP(storage_fsync_path);

static void hold(const char *order, const char *sign)
{
	int error = errno;

	if (access(order, F_OK) == 0) {
		int fd = open(sign, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);

		INVARIANT(fd >= 0 && close(fd) == 0);
		while (access(order, F_OK) == 0)
			(void)poll(NULL, 0, LOOK_MS);
	}
	errno = error;
}

/* The daemon has opened its journal, but commands cannot reach it yet. */
struct control *__wrap_control_begin(const struct control_config *config,
				     struct log *log)
{
	HOLD("before the control socket");
	return __real_control_begin(config, log);
}

/* The socket for clients exists, but admits only the daemon's own user. */
int __wrap_chmod(const char *path, mode_t mode)
{
	if (strstr(path, "/local-") != nullptr)
		HOLD("before the mode of the clients' socket");
	return __real_chmod(path, mode);
}

/* The call's posts have their times and are synced, but the caller still waits
 * for the answer. */
enum rpc_status __wrap_rpc_post(struct rpc_call *c)
{
	enum rpc_status status = __real_rpc_post(c);

	HOLD("post queued");
	return status;
}

/* A download has all its pieces, in its partial file. Later it has its final
 * name, and the folder is synced with content.mu locked. An upload and the
 * daemon's start also sync that folder. */
int __wrap_storage_fsync_path(const char *path)
{
	const char *name = strrchr(path, '/');

	if (name != NULL && strstr(name, PARTIAL_SUFFIX) != NULL)
		HOLD("before a fetched file's sync");
	if (name != NULL && strcmp(name, "/files") == 0)
		HOLD("before the sync of a file's name");
	return __real_storage_fsync_path(path);
}
