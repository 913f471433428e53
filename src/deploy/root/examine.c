#include "deploy/root/examine.h"

#include "deploy/channel.h"
#include "deploy/root/install.h"
#include "deploy/root/run.h"
#include "deploy/root/trust.h"
#include "io/os/clock.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <sys/inotify.h>
#include <sys/param.h>

#define REST_MS 3000 /* after an examination, at least */
/* A rest, or an examination with problems, ends after this. */
#define LONG_MS 14000

/* Has the kernel kill this process when a record is replaced. The installer
 * does that before each phase, so it cannot change a file unnoticed. */
static void die_at_next_phase(const char *state)
{
	int fd = inotify_init1(IN_CLOEXEC);

	if (fd < 0 || fcntl(fd, F_SETOWN, getpid()) != 0 ||
	    fcntl(fd, F_SETSIG, SIGKILL) != 0 ||
	    fcntl(fd, F_SETFL, O_ASYNC) != 0 ||
	    inotify_add_watch(fd, state, IN_MOVED_TO) < 0)
		SAY("cannot watch %s for installations: %m", state);
}

/* Sends the answer that holds if the target's `health` never ends. */
static void send_provisional(int socket, const char *target, struct buf *found)
{
	struct buf all = { 0 };

	buf_str(&all, buf_said(found));
	finding_format(target, VERDICT_UNHEALTHY,
		       "health: still running at the end of --wait", &all);
	channel_send_answer(socket, VERDICT_TIMEOUT, buf_said(&all));
	buf_free(&all);
}

/* Appends the findings of an installed target. `health` runs only while its
 * signer is trusted, because any member can ask for it. */
static void examine(int socket, const struct record *r, const char *config,
		    struct buf *found)
{
	const struct release *release = &r->installed.release;

	if (install_is_edited(r))
		finding_format(r->name, VERDICT_EDITED, "", found);
	if (!trust_verify(release, config, NULL).verified) {
		error_set("signed by %s; %s", r->result.signer, error_text());
		finding_format(r->name, VERDICT_REVOKED, error_text(), found);
	} else if (*release->target.steps[STEP_HEALTH] != '\0') {
		send_provisional(socket, r->name, found);
		if (!run_step(&release->target, STEP_HEALTH))
			finding_format(r->name, VERDICT_UNHEALTHY, error_text(),
				       found);
	}
}

static void list_installations(const struct records *all, struct buf *found)
{
	char serial[DECIMAL_MAX + 1];

	for (const struct record *r = all->first; r != NULL; r = r->next) {
		FORMAT(serial, "%" PRIu64, r->attempt.release.serial);
		if (r->phase != PHASE_IDLE)
			finding_format(r->name, VERDICT_INSTALLING, serial,
				       found);
	}
}

/* It rests after its answer, and no other examination starts meanwhile, so that
 * checks cannot keep the machine busy. */
void examine_targets(int socket, const char *config, const char *state,
		     uint64_t output_max)
{
	static struct records all;
	int64_t start_ms = clock_ms();
	struct buf found = { 0 };
	size_t harmless; /* the length of the findings that are no problem */

	die_at_next_phase(state);
	if (!records_read(&all, state)) {
		channel_send_answer(socket, VERDICT_UNKNOWN, error_text());
		return;
	}
	list_installations(&all, &found);
	harmless = found.len;
	for (const struct record *r = all.first; r != NULL; r = r->next) {
		if (r->phase == PHASE_IDLE &&
		    r->installed.release.content.size > 0)
			examine(socket, r, config, &found);
		if (found.len > harmless + output_max ||
		    (found.len > harmless && clock_ms() > start_ms + LONG_MS))
			break;
	}
	channel_send_answer(socket, VERDICT_OK, buf_said(&found));
	buf_free(&found);
	poll(NULL, 0, (int)MIN(MAX(REST_MS, clock_ms() - start_ms), LONG_MS));
}
