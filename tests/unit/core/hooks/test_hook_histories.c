/* The state in which a history of events leaves one key of the value hook
 * (R27). hook_queue_fixture.h explains the events. */
#include "hook_queue_fixture.h"

struct history {
	const char *name;
	const char *events;
	/* The rest is what must hold for the key after the events. */
	enum apply_state state;
	bool failure_counts; /* the queue counts it among the failed keys */
	bool run_is_due;     /* at once */
	bool pauses; /* a run is due later; with neither, none is planned */
};

static const char *const state_names[] = {
	[APPLY_NO_HOOK] = "without a hook", [APPLY_APPLIED] = "applied",
	[APPLY_RUNNING] = "running",        [APPLY_WAITING] = "waiting",
	[APPLY_FAILED] = "failed",
};

/* What the queue says about the key. */
struct outcome {
	enum apply_state state;
	size_t tasks, failures;
	int64_t wait_ms;
	bool promises_retry;
};

static void describe(struct outcome o, char *text, size_t size)
{
	const char *next_run = "a run is due later";

	if (o.wait_ms <= 0)
		next_run = o.wait_ms == 0 ? "a run is due" : "no run is due";
	snprintf(text, size, "state: %s%s; %s; tasks: %zu, failed: %zu",
		 state_names[o.state],
		 o.promises_retry ? ", to be retried" : "", next_run, o.tasks,
		 o.failures);
}

static struct outcome expected_outcome(const struct history *h)
{
	return (struct outcome){
		.state = h->state,
		.tasks = h->state == APPLY_APPLIED ? 0 : 1,
		.failures = h->failure_counts ? 1 : 0,
		.wait_ms = h->run_is_due ? 0 : (h->pauses ? 1 : -1),
		.promises_retry = h->state == APPLY_FAILED && h->run_is_due,
	};
}

static struct outcome found_outcome(void)
{
	struct key_state key = state_of("a");

	return (struct outcome){
		.state = key.state,
		.tasks = queue.tasks,
		.failures = queue.failed,
		.wait_ms = wait_ms(),
		.promises_retry = key.retries,
	};
}

static void check_history(const struct history *h)
{
	char expected[128], found[128];

	(void)setup(NULL);
	play(h->events);
	describe(expected_outcome(h), expected, sizeof expected);
	describe(found_outcome(), found, sizeof found);
	(void)teardown(NULL);
	if (strcmp(expected, found) != 0)
		fail_msg("after: %s\nexpected: %s\nfound:    %s", h->events,
			 expected, found);
}

TEST(a_key_is_applied_only_if_its_last_run_has_succeeded_for_its_data)
{
	static const struct history rows[] = {
		{ "a write makes a run due", .events = "write 1",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a run that has begun", .events = "write 1, begin",
		  .state = APPLY_RUNNING },
		{ "a run that has succeeded",
		  .events = "write 1, begin, succeed", .state = APPLY_APPLIED },
		{ "an interrupted run is repeated",
		  .events = "write 1, begin, interrupt", .state = APPLY_WAITING,
		  .run_is_due = true },
		{ "the applied data is written again",
		  .events = "write 1, begin, succeed, write 1",
		  .state = APPLY_APPLIED },
		{ "the applied data returns before the next run",
		  .events = "write 1, begin, succeed, write 2, write 1",
		  .state = APPLY_APPLIED },
		{ "the same data is written during the run",
		  .events = "write 1, begin, write 1, succeed",
		  .state = APPLY_APPLIED },
		{ "the applied data returns during a run for other data",
		  .events = "write 1, begin, succeed, write 2, begin, write 1",
		  .state = APPLY_WAITING },
		{ "a success for other data does not count",
		  .events = "write 1, begin, succeed, write 2, begin, write 1, "
			    "succeed",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "an unfinished run for other data voids the earlier success",
		  .events = "write 1, begin, succeed, write 2, begin, restart, "
			    "write 1",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a reload does not repeat a run that succeeds",
		  .events = "write 1, begin, reload, succeed",
		  .state = APPLY_APPLIED },
		{ "a success survives a restart",
		  .events = "write 1, begin, succeed, restart",
		  .state = APPLY_APPLIED },
		{ "the deletion of an applied key needs a run",
		  .events = "write 1, begin, succeed, delete",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a deletion is applied like data",
		  .events = "write 1, begin, succeed, delete, begin, succeed",
		  .state = APPLY_APPLIED },
	};

	EACH_NAMED_ROW (i, rows)
		check_history(&rows[i]);
}

TEST(a_new_command_or_a_rerun_voids_a_success)
{
	static const struct history rows[] = {
		{ "a new command after the success",
		  .events = "write 1, begin, succeed, change command",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a new command during the run",
		  .events = "write 1, begin, change command, succeed",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a new command, even across a restart",
		  .events = "write 1, begin, succeed, change command, restart",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "the first command returns",
		  .events = "write 1, begin, succeed, change command, begin, "
			    "succeed, change command",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "an applied deletion does not run for a new command",
		  .events = "write 1, begin, succeed, delete, begin, succeed, "
			    "change command",
		  .state = APPLY_APPLIED },
		{ "a rerun after the success",
		  .events = "write 1, begin, succeed, rerun",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a rerun during the run",
		  .events = "write 1, begin, rerun, succeed",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a rerun, even across a restart",
		  .events = "write 1, begin, succeed, rerun, restart",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a rerun that succeeds",
		  .events = "write 1, begin, succeed, rerun, begin, succeed",
		  .state = APPLY_APPLIED },
	};

	EACH_NAMED_ROW (i, rows)
		check_history(&rows[i]);
}

TEST(a_failure_counts_until_a_success)
{
	static const struct history rows[] = {
		{ "a failed run is repeated after a pause",
		  .events = "write 1, begin, fail", .state = APPLY_FAILED,
		  .failure_counts = true, .pauses = true },
		{ "a deletion can fail too",
		  .events = "write 1, begin, succeed, delete, begin, fail",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .pauses = true },
		{ "the same data, written during the run, earns another",
		  .events = "write 1, begin, write 1, fail",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "the same data, written after the failure, earns another run",
		  .events = "write 1, begin, fail, write 1",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a reload after the failure earns another run",
		  .events = "write 1, begin, fail, reload",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a reload during the run earns another",
		  .events = "write 1, begin, reload, fail",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a reload earns only one run",
		  .events = "write 1, begin, reload, fail, begin, fail",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .pauses = true },
		{ "a rerun after the failure",
		  .events = "write 1, begin, fail, rerun",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a rerun during the run that fails",
		  .events = "write 1, begin, rerun, fail",
		  .state = APPLY_WAITING, .failure_counts = true,
		  .run_is_due = true },
		{ "a new command repeats a failed deletion",
		  .events = "write 1, begin, succeed, delete, begin, fail, "
			    "change command",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "the failure was for older data",
		  .events = "write 1, begin, write 2, fail",
		  .state = APPLY_WAITING, .failure_counts = true,
		  .run_is_due = true },
		{ "newer data runs while the failure still counts",
		  .events = "write 1, begin, write 2, fail, begin",
		  .state = APPLY_RUNNING, .failure_counts = true },
		{ "a failure for other data voids the earlier success",
		  .events = "write 1, begin, succeed, write 2, begin, fail, "
			    "write 1",
		  .state = APPLY_WAITING, .failure_counts = true,
		  .run_is_due = true },
		{ "a failed key is deleted",
		  .events = "write 1, begin, fail, delete",
		  .state = APPLY_WAITING, .failure_counts = true,
		  .run_is_due = true },
		{ "a success for newer data ends the failure",
		  .events = "write 1, begin, fail, write 2, begin, succeed",
		  .state = APPLY_APPLIED },
		{ "a success ends the failure even if its data is outdated",
		  .events = "write 1, begin, fail, write 2, begin, write 3, "
			    "succeed",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a restart forgets the failure, and repeats the run",
		  .events = "write 1, begin, fail, restart",
		  .state = APPLY_WAITING, .run_is_due = true },
	};

	EACH_NAMED_ROW (i, rows)
		check_history(&rows[i]);
}

TEST(a_deletion_runs_unless_it_is_known_that_it_need_not)
{
	static const struct history rows[] = {
		{ "the key never had data", .events = "delete",
		  .state = APPLY_APPLIED },
		{ "the key never had data, and the daemon restarts",
		  .events = "delete, restart", .state = APPLY_APPLIED },
		{ "the key never had data, and the daemon reloads",
		  .events = "delete, reload", .state = APPLY_APPLIED },
		{ "the key never had data, and is deleted twice",
		  .events = "delete, delete", .state = APPLY_APPLIED },
		{ "a rerun forces a deletion that was skipped",
		  .events = "delete, rerun", .state = APPLY_WAITING,
		  .run_is_due = true },
		{ "the hook never ran for the data",
		  .events = "write 1, delete", .state = APPLY_APPLIED },
		{ "no proof is needed if the hook never ran for the data",
		  .events = "write 1, delete, demand proof",
		  .state = APPLY_APPLIED },
		{ "a skipped deletion is repeated after a restart",
		  .events = "delete, restart, delete, demand proof",
		  .state = APPLY_APPLIED },
		{ "the deletion of data that never ran is repeated after a "
		  "restart",
		  .events = "write 1, delete, restart, delete, demand proof",
		  .state = APPLY_APPLIED },
		{ "an applied deletion is repeated",
		  .events = "write 1, begin, succeed, delete, begin, succeed, "
			    "delete",
		  .state = APPLY_APPLIED },
		{ "an applied deletion survives a restart",
		  .events = "write 1, begin, succeed, delete, begin, succeed, "
			    "restart",
		  .state = APPLY_APPLIED },
		{ "an applied deletion is repeated after a restart",
		  .events = "write 1, begin, succeed, delete, begin, succeed, "
			    "restart, delete, demand proof",
		  .state = APPLY_APPLIED },
		{ "an applied deletion is repeated over two restarts",
		  .events = "write 1, begin, succeed, delete, begin, succeed, "
			    "restart, delete, restart, delete, delete, demand "
			    "proof",
		  .state = APPLY_APPLIED },
		{ "a repeated deletion that arrives late may hide a write",
		  .events = "write 1, begin, succeed, delete, begin, succeed, "
			    "restart, catch up, delete",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "data came between two deletions, and a restart followed",
		  .events = "write 1, begin, succeed, delete, begin, succeed, "
			    "write 1, restart, delete",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a deletion of an unknown key arrives late",
		  .events = "catch up, delete", .state = APPLY_WAITING,
		  .run_is_due = true },
		{ "data and its deletion arrive late",
		  .events = "catch up, write 1, delete", .state = APPLY_WAITING,
		  .run_is_due = true },
		{ "a late deletion is still due after a restart",
		  .events = "catch up, delete, restart", .state = APPLY_WAITING,
		  .run_is_due = true },
		{ "a new machine gets a deletion with its first values",
		  .events = "join as new, delete", .state = APPLY_APPLIED },
		{ "a new machine skips its first deletion after a restart too",
		  .events = "join as new, delete, restart",
		  .state = APPLY_APPLIED },
		{ "a new machine skips its first deletion after a reload too",
		  .events = "join as new, delete, reload",
		  .state = APPLY_APPLIED },
		{ "a new machine gets a second deletion",
		  .events = "join as new, delete, delete",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a new machine gets a second deletion after a restart",
		  .events = "join as new, delete, restart, delete",
		  .state = APPLY_WAITING, .run_is_due = true },
	};

	EACH_NAMED_ROW (i, rows)
		check_history(&rows[i]);
}

TEST(a_mark_that_may_be_from_a_backup_proves_no_write)
{
	static const struct history rows[] = {
		{ "a stored mark proves a write that is not late",
		  .events = "write 1, begin, succeed, restart, write 1, demand "
			    "proof",
		  .state = APPLY_APPLIED },
		{ "a stored mark suffices if nobody demands proof",
		  .events =
			  "write 1, begin, succeed, restart, catch up, write 1",
		  .state = APPLY_APPLIED },
		{ "a stored mark does not prove a late write",
		  .events = "write 1, begin, succeed, restart, catch up, write "
			    "1, demand proof",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a stored mark does not prove data that has returned late",
		  .events = "write 1, begin, succeed, restart, catch up, write "
			    "2, write 1, demand proof",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a run of this process proves a late write",
		  .events = "write 1, begin, succeed, catch up, write 1, "
			    "demand proof",
		  .state = APPLY_APPLIED },
		{ "a run for the late write proves it",
		  .events = "catch up, write 1, begin, succeed, demand proof",
		  .state = APPLY_APPLIED },
		{ "the deletion of a key that never had data needs no proof",
		  .events = "delete, demand proof", .state = APPLY_APPLIED },
		{ "a deletion that a new machine has skipped is unproven",
		  .events = "join as new, delete, demand proof",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a new machine's skipped deletion stays unproven after a "
		  "restart",
		  .events = "join as new, delete, restart, demand proof",
		  .state = APPLY_WAITING, .run_is_due = true },
	};

	EACH_NAMED_ROW (i, rows)
		check_history(&rows[i]);
}

TEST(a_hook_that_reloads_its_daemon_comes_to_rest)
{
	static const struct history rows[] = {
		{ "the hook reloads during each run",
		  .events = "write 1, 4 times (begin, reload, fail)",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .pauses = true },
		{ "the hook reloads after each run",
		  .events = "write 1, 4 times (begin, fail, reload)",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .pauses = true },
		{ "the hook reloads late in each slow run",
		  .events = "write 1, 4 times (begin, wait 5 s, reload, fail)",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .pauses = true },
		{ "a reload 5 s later is not the hook's, and counts",
		  .events = "write 1, 4 times (begin, fail, reload), wait 5 s, "
			    "reload",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a later write renews the allowance of reloads",
		  .events = "write 1, 3 times (begin, fail, reload), begin, "
			    "fail, wait 5 s, write 1, begin, fail, reload",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "several reloads before one run count as one",
		  .events = "write 1, begin, fail, 4 times (reload), begin, "
			    "fail, reload",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a rerun ends the rest",
		  .events = "write 1, 4 times (begin, fail, reload), rerun",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a new command ends the rest",
		  .events = "write 1, 3 times (begin, fail, reload), begin, "
			    "fail, change command",
		  .state = APPLY_WAITING, .failure_counts = true,
		  .run_is_due = true },
	};

	EACH_NAMED_ROW (i, rows)
		check_history(&rows[i]);
}

TEST(a_hook_that_restarts_its_daemon_comes_to_rest)
{
	static const struct history rows[] = {
		{ "two restarts during runs do not block the key",
		  .events = "write 1, 2 times (begin, restart)",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "three restarts during runs block the key",
		  .events = "write 1, 3 times (begin, restart)",
		  .state = APPLY_FAILED, .failure_counts = true },
		{ "three shutdowns that interrupt the hook block the key",
		  .events = "write 1, 3 times (begin, interrupt, restart)",
		  .state = APPLY_FAILED, .failure_counts = true },
		{ "three restarts soon after failures block the key",
		  .events = "write 1, 3 times (begin, fail, wait 5 s, restart)",
		  .state = APPLY_FAILED, .failure_counts = true },
		{ "restarts 30 s after failures do not count",
		  .events =
			  "write 1, 3 times (begin, fail, wait 30 s, restart)",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "three restarts block the key with reloads between them",
		  .events = "write 1, 3 times (begin, fail, reload, begin, "
			    "fail, restart)",
		  .state = APPLY_FAILED, .failure_counts = true },
		{ "three runs in one process count as one",
		  .events = "write 1, 2 times (begin, fail, reload), begin, "
			    "fail, restart",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a run whose command never started does not count",
		  .events = "write 1, 2 times (begin, restart), begin, "
			    "abandon, restart",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "a deletion is blocked like data",
		  .events = "write 1, begin, succeed, delete, 3 times (begin, "
			    "restart)",
		  .state = APPLY_FAILED, .failure_counts = true },
		{ "writes of the same data do not reset the count",
		  .events = "3 times (write 1, begin, restart)",
		  .state = APPLY_FAILED, .failure_counts = true },
		{ "a write of other data resets the count",
		  .events = "write 1, 2 times (begin, restart), write 2, "
			    "begin, restart",
		  .state = APPLY_WAITING, .run_is_due = true },
		{ "neither a reload nor a restart unblocks the key",
		  .events = "write 1, 3 times (begin, restart), wait 5 s, "
			    "reload, restart",
		  .state = APPLY_FAILED, .failure_counts = true },
		{ "a write of the same data unblocks the key",
		  .events = "write 1, 3 times (begin, restart), write 1",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a write of other data unblocks the key",
		  .events = "write 1, 3 times (begin, restart), write 2",
		  .state = APPLY_WAITING, .failure_counts = true,
		  .run_is_due = true },
		{ "a new command unblocks the key",
		  .events = "write 1, 3 times (begin, restart), change command",
		  .state = APPLY_WAITING, .failure_counts = true,
		  .run_is_due = true },
		{ "a rerun unblocks the key",
		  .events = "write 1, 3 times (begin, restart), rerun",
		  .state = APPLY_FAILED, .failure_counts = true,
		  .run_is_due = true },
		{ "a rerun resets the count",
		  .events = "write 1, 3 times (begin, restart), rerun, 2 times "
			    "(begin, restart)",
		  .state = APPLY_WAITING, .run_is_due = true },
	};

	EACH_NAMED_ROW (i, rows)
		check_history(&rows[i]);
}
