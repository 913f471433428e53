#include "deploy/root/lifeline.h"

#include "deploy/pure/contact.h"
#include "deploy/root/run.h"
#include "deploy/root/trust.h"
#include "io/os/clock.h"

#include <poll.h>
#include <sys/param.h>
#include <unistd.h>

#define RUNNING_PROGRAM "/proc/self/exe"
#define PROBE_TIMEOUT_MS 60000
#define PATIENCE_MIN_MS 10000
#define SLOW_UPLINK_FACTOR 10 /* times the duration of the first probe */
#define PROBE_PAUSE_MIN_MS 100
#define PROBE_PAUSE_MAX_MS 2000

static bool run_probe(const struct lifeline *l, char answer[ERROR_MAX])
{
	const char *argv[] = { l->program, "agent",
			       "--probe",  "-c",
			       l->config,  l->user != NULL ? "--user" : NULL,
			       l->user,    NULL };

	*answer = '\0';
	/* The running program stands in for one that another user can change,
	 * and for that of 0.6.0 after a downgrade. */
	if (access(l->program, F_OK) != 0 || trust_path(l->program, false)) {
		if (run_program((char **)argv, NULL, 0, PROBE_TIMEOUT_MS, answer))
			return true;
		if (strstr(answer, "invalid option '--probe'") == NULL)
			return false;
	}
	argv[0] = RUNNING_PROGRAM;
	return run_program((char **)argv, NULL, 0, PROBE_TIMEOUT_MS, answer);
}

/* Runs the probe in the courier's folder, because settings may be relative. */
static bool probe(const struct lifeline *l, char answer[ERROR_MAX])
{
	bool ok;

	(void)!chdir(l->folder);
	ok = run_probe(l, answer);
	return chdir("/") == 0 ? ok : FAIL("/: %m");
}

/* Repeats the probe until all that is `wanted` works, or the time is up. */
static bool await(const struct lifeline *l, const char *wanted, int64_t ms,
		  char answer[ERROR_MAX])
{
	int64_t deadline_ms = clock_ms() + ms;

	for (int pause_ms = PROBE_PAUSE_MIN_MS;;
	     pause_ms = MIN(2 * pause_ms, PROBE_PAUSE_MAX_MS)) {
		if (!probe(l, answer))
			error_set("the agent cannot work: %s", error_text());
		else if (contact_kept(wanted, answer))
			return true;
		run_exit_at_shutdown();
		if (clock_ms() >= deadline_ms)
			return FAIL("network: %s", error_text());
		poll(NULL, 0, pause_ms);
	}
}

void lifeline_measure(struct lifeline *l, const struct target *t,
		      bool interrupted)
{
	int64_t began_ms = clock_ms();

	*l->before = '\0';
	if (t->stay_connected &&
	    !await(l, "", interrupted ? PATIENCE_MIN_MS : 0, l->before))
		SAY("installing without a test of the %s", error_text());
	l->patience_ms = MAX(t->timeout_ms, PATIENCE_MIN_MS) +
			 SLOW_UPLINK_FACTOR * (clock_ms() - began_ms);
}

bool lifeline_holds(const struct lifeline *l, const struct target *t)
{
	char after[ERROR_MAX];

	return !contact_exists(l->before) ||
	       (*t->steps[STEP_RELOAD] != '\0' && run_is_shutting_down()) ||
	       await(l, l->before, l->patience_ms, after);
}
