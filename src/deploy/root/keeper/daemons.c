#include "deploy/root/keeper/daemons.h"

#include "deploy/root/run.h"
#include "io/admin/control.h"
#include "io/net/unix_socket.h"
#include "wire/answer.h"

#include <dirent.h>
#include <errno.h>

#define ANSWER_MS 3000
#define RESTART_MS 120000

/* Restarts the systemd units PREFIXseed@* or PREFIXpeer@*, where this program
 * is named PREFIXdeploy. They must not pull in the unit of `deploy refresh`:
 * the other seeds may not have the new key yet, and would make it fail. */
static void restart_services(const char *kind)
{
	const char *program = program_invocation_short_name;
	const char *stem_end = strstr(program, "deploy");
	char units[NAME_MAX + 32], output[ERROR_MAX];
	char *argv[] = { "systemctl", "try-restart",
			 "--job-mode=ignore-requirements", units, nullptr };

	FORMAT(units, "%.*s%s@*.service",
	       stem_end != nullptr ? (int)(stem_end - program) : 0, program,
	       kind);
	SAY("restarting %s, because a reload has kept the old key", units);
	if (!run_program(argv, nullptr, 0, RESTART_MS, output))
		SAY("cannot restart %s: %s", units, error_text());
}

/* Asks an edge's daemon what it cannot deliver. The first answer is a line with
 * the path of values.dropped, or an empty one. It comes once the change of role
 * is complete, so only a status after it has the whole queue. */
static enum err check_leftovers(char *path, struct daemons *count)
{
	SCOPED_BUF dropped = {}, answer = {};
	int status = 0;
	enum err e = control_call_within(path, "dropped-writes", ANSWER_MS,
					 &status, &dropped);

	count->has_dropped |= e == ERR_OK && status == 0 && dropped.len > 1;
	if (e == ERR_OK)
		e = control_call_within(path, "status local", ANSWER_MS,
					&status, &answer);
	count->has_queue |=
		answer_field(buf_said(&answer), "unacknowledged").number > 0;
	return e;
}

/* Adds the daemon at socket `path` to *count, and returns whether it answers
 * with outdated keys. */
static bool check_daemon_keys(const struct keystore *k, const char *kind,
			      char *path, enum remedy remedy,
			      struct daemons *count)
{
	/* A peer's full `status` might connect to every member. */
	const char *command =
		strcmp(kind, "peer") == 0 ? "key-status" : "status";
	SCOPED_BUF answer = {};
	int status = 0;
	enum err e =
		control_call_within(path, command, ANSWER_MS, &status, &answer);
	bool current = e == ERR_OK && status == 0 &&
		       report_status_matches_keys(buf_said(&answer), &k->keys);

	if (current && key_is_edge(&k->keys.v[0])) {
		e = check_leftovers(path, count);
		current = e == ERR_OK;
	}
	count->current += current;
	/* A refused connection means a stale socket of a killed daemon. */
	count->other += !current && e != ERR_REFUSED;
	if (e == ERR_OK && !current && remedy != REMEDY_NONE)
		(void)!control_call_within(path, "reload", ANSWER_MS, &status,
					   &answer);
	return e == ERR_OK && !current;
}

/* Returns the path of the next control socket of this kind of daemon, which the
 * caller frees. At the end, it closes `sockets` and returns NULL. */
static char *next_control_socket(DIR *sockets, const struct keystore *k,
				 const char *kind)
{
	for (struct dirent *e; sockets != nullptr && (e = readdir(sockets));) {
		char *name = unix_socket_name(kind, e->d_name);

		if (name != nullptr)
			return allocated(unix_socket_path(
				k->config.control.directory, kind, name));
	}
	if (sockets != nullptr)
		closedir(sockets);
	return nullptr;
}

struct daemons daemons_check(const struct keystore *k, const char *kind,
			     enum remedy remedy)
{
	DIR *sockets = opendir(k->config.control.directory);
	struct daemons count = { 0 };
	bool outdated = false;

	for (char *path; (path = next_control_socket(sockets, k, kind));
	     free(path))
		outdated |= check_daemon_keys(k, kind, path, remedy, &count);
	if (outdated && remedy == REMEDY_RESTART && run_has_services(k->path))
		restart_services(kind);
	return count;
}

void daemons_send_command(const struct keystore *k, const char *kind,
			  const char *command)
{
	DIR *sockets = opendir(k->config.control.directory);
	SCOPED_BUF answer = {};
	int status;

	for (char *path; (path = next_control_socket(sockets, k, kind));
	     free(path))
		(void)!control_call_within(path, command, ANSWER_MS, &status,
					   &answer);
}
