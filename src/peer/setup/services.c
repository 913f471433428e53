#include "peer/setup/services.h"

#include "base/commands.h"
#include "base/path.h"
#include "config/join_file.h"
#include "io/net/translated.h"
#include "io/os/clock.h"
#include "io/os/spawn.h"
#include "io/settings/service_user.h"

#include <errno.h>
#include <glob.h>
#include <pwd.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define UNIT_MAX 512
#define SHOW_MS 30000
#define RELOAD_MS 5000
#define AGENT_SETUP_MS 300000 /* not tuned */

static bool run_program(char *const *argv)
{
	int status;
	pid_t pid;

	fflush(stdout);
	return posix_spawnp(&pid, argv[0], nullptr, nullptr, argv, environ) ==
		       0 &&
	       waitpid(pid, &status, 0) == pid && status == 0;
}

/* Formats the name of a systemd unit. It has the same prefix as this program,
 * such as "seedpeer-". */
static void format_unit_name(const struct plan *p, const char *program,
			     const char *instance, char unit[UNIT_MAX])
{
	snprintf(unit, UNIT_MAX, "%.255s%s@%.64s.service", path_name(p->stem),
		 program, instance);
}

bool services_detect_systemd(struct plan *p)
{
	ssize_t n = readlink("/proc/self/exe", p->stem, sizeof p->stem - 1);
	const struct passwd *user;
	char unit[UNIT_MAX];

	p->stem[n > 4 && strcmp(p->stem + n - 4, "peer") == 0 ? n - 4 : 0] = 0;
	p->uid = (uid_t)-1;
	p->gid = (gid_t)-1;
	p->system = p->options->config_path == nullptr && geteuid() == 0 &&
		    access("/run/systemd/system", F_OK) == 0;
	if (!p->system)
		return true;
	format_unit_name(p, "peer", "", unit);
	user = getpwnam("seedpeer");
	if (user == nullptr ||
	    !run_program((char *[]){ "sh", "-c",
				     "systemctl cat -- \"$0\" >/dev/null", unit,
				     nullptr })) {
		buf_fmt(&p->why,
			"%s or its user is missing; install the package, or "
			"use -c FILE for a setup without services",
			unit);
		return false;
	}
	p->uid = user->pw_uid;
	p->gid = user->pw_gid;
	return true;
}

/* Returns how long ago the unit's process was started, or INT64_MAX. */
static int64_t unit_uptime_ms(char *unit)
{
	char *argv[] = {
		"systemctl", "show",
		"--value",   "--property=ExecMainStartTimestampMonotonic",
		unit,        nullptr
	};
	struct spawn how = { .argv = argv,
			     .envp = environ,
			     .output_max = DECIMAL_MAX,
			     .timeout_ms = SHOW_MS,
			     .stop_fd = -1 };
	struct spawn_end end = { 0 };
	int64_t started_ms = 0;
	struct timespec now;

	if (spawn_run(&how, &end) == ERR_OK)
		started_ms = strtoll(buf_said(&end.output), nullptr, 10) / 1000;
	buf_free(&end.output);
	if (started_ms <= 0 || clock_gettime(CLOCK_MONOTONIC, &now) != 0)
		return INT64_MAX;
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000 - started_ms;
}

/* Returns whether the file changed in the last `ms`. A time in the future does
 * not count, because it comes from a wrong clock. */
static bool was_modified_within(const char *path, int64_t ms)
{
	struct stat st;
	int64_t ago_ms;

	if (stat(path, &st) != 0)
		return true;
	ago_ms = clock_wall_ms() - (int64_t)st.st_ctim.tv_sec * 1000 -
		 st.st_ctim.tv_nsec / 1000000;
	return ago_ms >= 0 && ago_ms < ms;
}

/* Returns the systemctl verb that makes the unit use the current files. Each
 * also starts a stopped unit. New seeds need only a reload. */
static char *choose_systemctl_verb(const struct plan *p, char *unit)
{
	int64_t ms;

	if (p->new_config || p->new_key || p->replaces_key)
		return "restart";
	if (p->new_seeds)
		return "reload-or-restart";
	ms = unit_uptime_ms(unit);
	for (size_t i = 0; i < p->dropins.count; i++)
		if (was_modified_within(p->dropins.paths[i].data, ms))
			return "restart";
	return was_modified_within(p->config_path, ms) ||
			       was_modified_within(p->key_path, ms)
		       ? "restart"
		       : "start";
}

static bool enable_and_start_unit(struct plan *p, char *unit)
{
	char *verb = choose_systemctl_verb(p, unit);

	if (!run_program((char *[]){ "systemctl", "--quiet", "enable", unit,
				     nullptr }) ||
	    !run_program((char *[]){ "systemctl", verb, unit, nullptr })) {
		buf_fmt(&p->why, "cannot start %s; see journalctl -u %s", unit,
			unit);
		return false;
	}
	printf("Running %s\n", unit);
	return true;
}

/* Starts the peer units that are already enabled, because they own the port and
 * the state; if there are none, starts peer@any. --update enables no peer on a
 * machine that has only a seed. */
static bool start_peers(struct plan *p)
{
	char pattern[sizeof SERVICE_ENABLED + UNIT_MAX];
	char unit[UNIT_MAX];
	glob_t found = { 0 };
	bool ok = true;

	format_unit_name(p, "peer", "*", unit);
	snprintf(pattern, sizeof pattern, SERVICE_ENABLED "%s", unit);
	if (glob(pattern, 0, nullptr, &found) != 0 && p->options->update &&
	    !p->new_config) {
		(void)run_program((char *[]){
			"systemctl", "try-reload-or-restart", unit, nullptr });
	} else if (found.gl_pathc == 0) {
		format_unit_name(p, "peer", "any", unit);
		ok = enable_and_start_unit(p, unit);
	}
	for (size_t i = 0; i < found.gl_pathc && ok; i++)
		ok = enable_and_start_unit(p, path_name(found.gl_pathv[i]));
	globfree(&found);
	return ok;
}

bool services_is_seed_enabled(const struct plan *p,
			      const struct config_seed *seed)
{
	char path[sizeof SERVICE_ENABLED + UNIT_MAX];
	char unit[UNIT_MAX];
	struct stat st;

	format_unit_name(p, "seed", seed->name, unit);
	snprintf(path, sizeof path, SERVICE_ENABLED "%s", unit);
	return p->system && lstat(path, &st) == 0;
}

/* Also stops a removed seed that is not known to be local, if its unit is
 * enabled: the name of a retired host may no longer resolve, even on that
 * host. */
bool services_stop_dropped(struct plan *p)
{
	char unit[UNIT_MAX];

	for (size_t i = 0; i < p->before.seed_count; i++) {
		const struct config_seed *s = &p->before.seeds[i];

		format_unit_name(p, "seed", s->name, unit);
		if (config_has_seed(&p->config, s) ||
		    (!p->dropped[i] && !services_is_seed_enabled(p, s)))
			continue;
		if (!run_program((char *[]){ "systemctl", "--quiet", "disable",
					     "--now", unit, nullptr })) {
			buf_fmt(&p->why, "cannot stop %s; see journalctl -u %s",
				unit, unit);
			return false;
		}
		printf("Stopped %s\n", unit);
	}
	return true;
}

bool services_start(struct plan *p)
{
	bool may_be_relayed = !p->options->update;
	char unit[UNIT_MAX];

	for (size_t i = 0; i < p->config.seed_count; i++) {
		may_be_relayed &= !p->local[i];
		format_unit_name(p, "seed", p->config.seeds[i].name, unit);
		if (p->local[i] && !enable_and_start_unit(p, unit))
			return false;
	}
	if (!start_peers(p))
		return false;
	/* Listing the values blocks until the daemon has received them. Behind
	 * NAT, joining takes longer than the doctor would wait. */
	if (may_be_relayed) {
		puts("Waiting for the network");
		(void)run_program((char *[]){ "/proc/self/exe", "-c",
					      p->config_path, "values",
					      "seedpeer.none", nullptr });
	}
	putchar('\n');
	if (run_program((char *[]){ "/proc/self/exe", "-c", p->config_path,
				    "--doctor", nullptr }))
		puts("The doctor found no problems.");
	else
		puts("The doctor found problems. A seed is unreachable until "
		     "its host has run " PEER_COMMAND " join.");
	return true;
}

static void print_command(const struct plan *p, const char *program,
			  const char *argument, const char *end)
{
	SCOPED_BUF line = {};

	buf_shell_word(&line, p->stem);
	buf_fmt(&line, "%s -c ", program);
	buf_shell_word(&line, p->config_path);
	printf("    %s %s%s\n", buf_said(&line), argument, end);
}

/* Sends `command` to the running peer. Returns whether it succeeded, and its
 * output contains `expected`. */
static bool send_peer_command(struct plan *p, char *command,
			      const char *expected)
{
	char *argv[] = { "/proc/self/exe", "-c",    p->config_path,
			 "--to",           command, nullptr };
	struct spawn how = { .argv = argv,
			     .envp = environ,
			     .output_max = PATH_MAX,
			     .timeout_ms = RELOAD_MS,
			     .stop_fd = -1 };
	struct spawn_end end = { 0 };
	bool ok = spawn_run(&how, &end) == ERR_OK && end.status == 0 &&
		  strstr(buf_said(&end.output), expected) != nullptr;

	buf_free(&end.output);
	return ok;
}

void services_load_key(struct plan *p)
{
	int64_t deadline_ms = clock_ms() + RELOAD_MS;
	struct key_id_text id = key_id_text(&p->keys.v[0].id);

	while (!p->peer_has_key && clock_ms() < deadline_ms &&
	       send_peer_command(p, "reload", ""))
		p->peer_has_key = send_peer_command(p, "key-status", id.s);
}

static void reload_and_print_steps(struct plan *p)
{
	bool same_key = !p->replaces_key && !p->new_key;
	const char *verb = same_key ? "Send SIGHUP to" : "Restart";

	if ((same_key || p->peer_has_key) && send_peer_command(p, "reload", ""))
		printf("\nReloaded the peer. %s any other daemons.\n", verb);
	else
		printf("\nNo services were changed. %s the %sdaemons.\n", verb,
		       same_key ? "running " : "");
	for (size_t i = 0; i < p->before.seed_count; i++)
		if (p->dropped[i])
			printf("Stop the seed %s.\n", p->before.seeds[i].name);
	for (size_t i = 0; i < p->config.seed_count; i++) {
		const struct config_seed *s = &p->config.seeds[i];

		if (!p->local[i] ||
		    (config_has_seed(&p->before, s) &&
		     (addr_is_none(&p->foreign[i]) || translated_is_marked(s))))
			continue;
		puts("Start the new seed with:");
		print_command(p, "seed", s->name, " &");
	}
}

void services_print_commands(struct plan *p)
{
	if (p->options->update && !p->new_config) {
		reload_and_print_steps(p);
		return;
	}
	puts("\nNo services were started. Start and check the daemons with:");
	for (size_t i = 0; i < p->config.seed_count; i++)
		if (p->local[i])
			print_command(p, "seed", p->config.seeds[i].name, " &");
	print_command(p, "peer", "</dev/null", " &");
	print_command(p, "peer", "doctor", "");
}

static bool has_signers(const struct plan *p)
{
	char path[PATH_MAX + sizeof JOIN_SIGNERS_FILE];
	struct stat st;

	snprintf(path, sizeof path, "%.*s" JOIN_SIGNERS_FILE,
		 (int)(path_name(p->config_path) - p->config_path),
		 p->config_path);
	return lstat(path, &st) == 0 || errno != ENOENT;
}

/* An old or forged invitation must not undo the revocation of a signer, so it
 * never changes a machine that is in use. */
bool services_set_up_agent(struct plan *p)
{
	char program[PATH_MAX + sizeof "deploy"];
	char *argv[] = { program, "setup", "-", "-c", p->config_path, nullptr };
	struct spawn how = { .argv = argv,
			     .envp = environ,
			     .input = p->signers.data,
			     .input_bytes = p->signers.len,
			     .timeout_ms = AGENT_SETUP_MS,
			     .stop_fd = -1,
			     .shares_output = true };
	struct spawn_end end = {};
	enum err e;

	if (p->signers.len == 0)
		return true;
	if (p->options->update || has_signers(p)) {
		puts("The invitation's signers were not installed, because "
		     "this machine is not new.");
		return true;
	}
	snprintf(program, sizeof program, "%sdeploy", p->stem);
	puts("\nThe invitation lets these keys run commands here as root:");
	fflush(stdout);
	e = spawn_run(&how, &end);
	buf_free(&end.output);
	if (e == ERR_OK && end.status == 0)
		return true;
	buf_fmt(&p->why,
		"this machine has joined, but has no agent: %s setup: %s; "
		"correct that, and run it with the signers' public keys",
		program, e == ERR_OK ? "it has failed" : strerror(errno));
	return false;
}
