/* Fault injection: fails the n-th call of each wrapped function, for n = 1, 2,
 * 3 ... until a run completes without having come that far; each once alone
 * and once with all later calls failing as well; then disturbs a tenth of all
 * reads, writes and waits. Every run is a process of its own with a time
 * limit. Meant for a build with sanitizers.
 *
 * What must hold: no crash, no leak, no hang, no descriptor or thread left, no
 * message twice. A fault that happens once must not keep a run from completing
 * unless a daemon says that it does not start or ends. One that lasts may, but
 * the daemons then still stop.
 */
#include "inject/run.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define RUN_SECONDS 300 /* then it hangs */
#define TRIES 2         /* for a point that was not reached */
#define STOP_AFTER 2    /* points in a row not reached: that was all */
#define FINDINGS_MAX 40 /* enough to work on */
#define JOBS_MAX 64
#define CAUSE_MAX 160

const char *__asan_default_options(void);
const char *__ubsan_default_options(void);
const char *__tsan_default_options(void);

const char *__asan_default_options(void)
{
	return "exitcode=99:detect_leaks=1";
}

const char *__ubsan_default_options(void)
{
	return "exitcode=99:print_stacktrace=1";
}

const char *__tsan_default_options(void)
{
	return "exitcode=99:halt_on_error=1:second_deadlock_stack=1";
}

static const char configuration[] =
	"[seeds]\ns = 127.0.0.1:1\n"
	"[overlay]\ndial_timeout = 1s\nseed_timeout = 1s\nrepair_first = 10ms\n"
	"repair = 20ms\nrepair_max = 100ms\nurgent_interval = 50ms\n"
	"tie = 200ms\nreport_delay = 10ms\n"
	"[liveness]\ninterval = 50ms\nbusy_interval = 100ms\ntimeout = 8s\n"
	"[gossip]\nhave_flush = 10ms\nask_after = 30ms\nask_min = 20ms\n"
	"ask_max = 100ms\nlost_after = 10s\n"
	"lazy_time = 50ms\n"
	"[seed]\nperiod = 100ms\nlease_periods = 50\nverify_retry = 20ms\n"
	"dial_back = 1s\nverify_connect = 1s\nverify_reply = 2s\n"
	"[log]\nlevel = debug\nmax_size = ";

/* Of one function, failing once or from then on. */
struct tally {
	unsigned points;  /* reached */
	unsigned in_vain; /* in a row not reached */
};

/* A run under way; its process says in the report how far it is. */
struct job {
	pid_t pid;
	double until;
	unsigned tries;
	struct fault fault;
};

static struct job jobs[JOBS_MAX];
static struct run_report *reports; /* of each job, shared with it */
static struct tally tallies[FAULT_POINTS + 1][FAULT_NOISE + 1];
static unsigned ends[RUN_ENDS];
static uint64_t calls[FAULT_POINTS]; /* in a run without faults */
static unsigned runs, findings;
static char home[64]; /* of everything the runs write */
static const char *program;
static unsigned every = 1, from = 0, job_count = 2, noises = 30;

static double now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* --- one run ---------------------------------------------------------- */

static int remove_one(const char *path, const struct stat *st, int type,
		      struct FTW *walk)
{
	(void)st, (void)type, (void)walk;
	return remove(path);
}

/* Logs so small that they rotate in a run; large for who looks at one. */
static void make_directory(unsigned job, const char *log_size, char *path,
			   size_t n)
{
	char file[160];
	FILE *f;

	snprintf(path, n, "%s/%u", home, job);
	(void)nftw(path, remove_one, 8, FTW_DEPTH | FTW_PHYS);
	snprintf(file, sizeof file, "%s/config", path);
	if (mkdir(path, 0777) != 0 || (f = fopen(file, "w")) == NULL ||
	    fprintf(f, "%s%s\n", configuration, log_size) < 0 ||
	    fclose(f) != 0) {
		perror(path);
		exit(1);
	}
}

static void said_path(unsigned job, char *path, size_t n)
{
	snprintf(path, n, "%s/%u.said", home, job);
}

static void run_child(const struct fault *f, unsigned job)
{
	char path[128], said[128];
	sigset_t none;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	make_directory(job, "4K", path, sizeof path);
	said_path(job, said, sizeof said);
	if (freopen(said, "w", stderr) == NULL ||
	    freopen("/dev/null", "w", stdout) == NULL)
		exit(1);
	setvbuf(stderr, NULL, _IONBF, 0);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	signal(SIGPIPE, SIG_IGN);
	exit((int)run_all(path, f, &reports[job]));
}

static void start_run(unsigned job)
{
	struct job *j = &jobs[job];

	memset(&reports[job], 0, sizeof reports[job]);
	j->until = now() + RUN_SECONDS;
	j->pid = fork();
	if (j->pid == 0)
		run_child(&j->fault, job);
	if (j->pid < 0) {
		perror(program);
		exit(1);
	}
	runs++;
}

static void describe(const struct fault *f, char *out, size_t n)
{
	if (f->mode == FAULT_NOISE)
		snprintf(out, n, "noise:%llu", (unsigned long long)f->n);
	else
		snprintf(out, n, "%s:%llu:%s", fault_name(f->point),
			 (unsigned long long)f->n,
			 f->mode == FAULT_ONCE ? "once" : "lasting");
}

/* What is wrong about how the run ended; NULL: nothing. */
static const char *judge(const struct fault *f, int status,
			 const struct run_report *r, char cause[CAUSE_MAX])
{
	int code = WEXITSTATUS(status);

	if (WIFSIGNALED(status))
		snprintf(cause, CAUSE_MAX, "%s in '%s'",
			 WTERMSIG(status) == SIGKILL
				 ? "hangs"
				 : strsignal(WTERMSIG(status)),
			 r->step);
	else if (code == RUN_BROKEN)
		snprintf(cause, CAUSE_MAX, "%s", r->why);
	else if (code == RUN_SANITIZER)
		snprintf(cause, CAUSE_MAX, "a sanitizer reports, in '%s'",
			 r->step);
	else if (code >= RUN_ENDS)
		snprintf(cause, CAUSE_MAX, "exit status %d", code);
	else if (code == RUN_CUT_SHORT && f->mode != FAULT_LASTING)
		snprintf(cause, CAUSE_MAX, "'%s' never came true", r->step);
	else
		return NULL;
	return cause;
}

static void tell_finding(const struct fault *f, unsigned job, const char *cause)
{
	char what[80], said[128], kept[256];

	describe(f, what, sizeof what);
	said_path(job, said, sizeof said);
	snprintf(kept, sizeof kept, "%s.finding.%s", program, what);
	printf("FINDING %s: %s\n  what it said: %s\n  repeat: %s --only %s\n",
	       what, cause, kept, program, what);
	if (rename(said, kept) != 0)
		perror(kept);
	findings++;
}

/* Whether the fault happened. */
static bool take_result(unsigned job, int status)
{
	char cause[CAUSE_MAX];
	const char *wrong =
		judge(&jobs[job].fault, status, &reports[job], cause);

	if (wrong != NULL)
		tell_finding(&jobs[job].fault, job, wrong);
	else if (atomic_load(&reports[job].counts.failed) == 0)
		return false;
	else
		ends[WEXITSTATUS(status)]++;
	return true;
}

/* --- all points ------------------------------------------------------- */

/* The next point to try; false when there is none. */
static bool next_fault(struct fault *f)
{
	static unsigned noise_seed, step;
	static enum fault_mode mode = FAULT_ONCE;
	static int point;

	if (findings >= FINDINGS_MAX)
		return false;
	if (noise_seed < noises) {
		*f = (struct fault){ FAULT_NOISE, FAULT_POINTS, ++noise_seed };
		return true;
	}
	while (point < FAULT_POINTS) {
		*f = (struct fault){ mode, (enum fault_point)point,
				     1 + from + (uint64_t)step++ * every };
		/* A sample needs no proof that there are no more. */
		if (tallies[point][mode].in_vain < STOP_AFTER &&
		    (every == 1 || f->n <= calls[point]))
			return true;
		step = 0;
		point += mode == FAULT_LASTING;
		mode = mode == FAULT_ONCE ? FAULT_LASTING : FAULT_ONCE;
	}
	return false;
}

/* A run has ended. A point that it did not reach is tried again. */
static void end_run(unsigned job, int status)
{
	struct job *j = &jobs[job];
	struct tally *t = &tallies[j->fault.point][j->fault.mode];

	j->pid = 0;
	if (take_result(job, status)) {
		t->points++;
		t->in_vain = 0;
	} else if (++j->tries < TRIES && j->fault.point < FAULT_POINTS) {
		start_run(job);
	} else {
		t->in_vain++;
	}
}

/* Waits for a moment, and ends who hangs. */
static void look_at_runs(void)
{
	struct timespec moment = { .tv_nsec = 100000000 };
	sigset_t child;
	int status;

	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	(void)sigtimedwait(&child, NULL, &moment);
	for (unsigned i = 0; i < job_count; i++) {
		if (jobs[i].pid == 0)
			continue;
		if (now() > jobs[i].until)
			kill(jobs[i].pid, SIGKILL);
		if (waitpid(jobs[i].pid, &status, WNOHANG) > 0)
			end_run(i, status);
	}
}

static void run_all_points(void)
{
	bool busy;

	do {
		busy = false;
		for (unsigned i = 0; i < job_count; i++) {
			if (jobs[i].pid == 0 && next_fault(&jobs[i].fault)) {
				jobs[i].tries = 0;
				start_run(i);
			}
			busy = busy || jobs[i].pid != 0;
		}
		if (busy)
			look_at_runs();
	} while (busy);
}

static int summarize(double begun)
{
	unsigned points = 0;

	printf("%-15s %7s %7s %7s\n", "function", "calls", "alone", "lasting");
	for (int p = 0; p < FAULT_POINTS; p++) {
		unsigned once = tallies[p][FAULT_ONCE].points;
		unsigned lasting = tallies[p][FAULT_LASTING].points;

		printf("%-15s %7llu %7u %7u\n",
		       fault_name((enum fault_point)p),
		       (unsigned long long)calls[p], once, lasting);
		points += once + lasting;
	}
	printf("%u points%s, and %u of %u runs with short calls and EINTR; "
	       "%u runs in all, %.0f s\n"
	       "%u did all, %u all but a message that is told to be missing; "
	       "in %u a daemon said that it cannot start or go on;\n"
	       "%u did not do all, and stopped; %u findings\n",
	       points, every > 1 ? " of a sample" : "",
	       tallies[FAULT_POINTS][FAULT_NOISE].points, noises, runs,
	       now() - begun, ends[RUN_COMPLETED], ends[RUN_TOLD_LOSS],
	       ends[RUN_ENDED], ends[RUN_CUT_SHORT], findings);
	return findings == 0 && points > 0 ? 0 : 1;
}

/* --- main ------------------------------------------------------------- */

/* malloc:17:once, or noise:5 */
static bool parse_fault(const char *text, struct fault *f)
{
	char name[32], mode[16] = "once";
	unsigned long long n;

	if (sscanf(text, "%31[^:]:%llu:%15s", name, &n, mode) < 2)
		return false;
	f->n = n;
	f->mode = strcmp(mode, "lasting") == 0 ? FAULT_LASTING : FAULT_ONCE;
	if (strcmp(name, "noise") == 0) {
		f->mode = FAULT_NOISE;
		f->point = FAULT_POINTS;
		return true;
	}
	for (int p = 0; p < FAULT_POINTS; p++) {
		f->point = (enum fault_point)p;
		if (strcmp(name, fault_name(f->point)) == 0)
			return true;
	}
	return false;
}

/* In this process, so that a debugger can look. */
static int run_only(const struct fault *f)
{
	struct run_report *r = &reports[0];
	char path[128];
	enum run_end end;

	make_directory(0, "64M", path, sizeof path);
	signal(SIGPIPE, SIG_IGN);
	fault_trace();
	end = run_all(path, f, r);
	fprintf(stderr,
		"ends with %d in '%s' %s, %llu calls failed, logs in %s\n",
		(int)end, r->step, r->why,
		(unsigned long long)atomic_load(&r->counts.failed), path);
	return (int)end;
}

static int usage(void)
{
	fprintf(stderr,
		"usage: %s [--every K] [--from F] [--jobs N] [--noise N]\n"
		"       %s --only FUNCTION:N[:once|:lasting] | noise:SEED\n"
		"every K: of K points the one numbered F, F + K ...\n",
		program, program);
	return 2;
}

static bool parse_number(const char *name, const char *value)
{
	static const struct {
		const char *name;
		unsigned *value, min, max;
	} options[] = { { "--every", &every, 1, 100000 },
			{ "--from", &from, 0, 100000 },
			{ "--jobs", &job_count, 1, JOBS_MAX },
			{ "--noise", &noises, 0, 100000 } };
	char *end;

	for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
		unsigned long n;

		if (strcmp(name, options[i].name) != 0)
			continue;
		n = strtoul(value, &end, 10);
		*options[i].value = (unsigned)n;
		return *value != '\0' && *end == '\0' && n >= options[i].min &&
		       n <= options[i].max;
	}
	return false;
}

/* First a run without faults, which counts the calls. */
static int run_sweep(void)
{
	double begun = now();

	if (every > 1)
		printf("every %u points from the %u. on\n", every, from + 1);
	jobs[0].fault = (struct fault){ FAULT_NOISE, FAULT_POINTS, 0 };
	start_run(0);
	while (jobs[0].pid != 0)
		look_at_runs();
	for (int p = 0; p < FAULT_POINTS; p++)
		calls[p] = atomic_load(&reports[0].counts.calls[p]);
	if (findings == 0)
		run_all_points();
	return summarize(begun);
}

int main(int argc, char **argv)
{
	struct fault only = { .mode = FAULT_NONE };
	sigset_t child;
	int status;

	program = argv[0];
	setvbuf(stdout, NULL, _IOLBF, 0); /* nothing for a child to repeat */
	for (int i = 1; i < argc; i += 2) {
		if (i + 1 == argc)
			return usage();
		if (strcmp(argv[i], "--only") == 0
			    ? !parse_fault(argv[i + 1], &only)
			    : !parse_number(argv[i], argv[i + 1]))
			return usage();
	}
	reports = mmap(NULL, JOBS_MAX * sizeof *reports, PROT_READ | PROT_WRITE,
		       MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	snprintf(home, sizeof home, "/tmp/inject.XXXXXX");
	if (reports == MAP_FAILED || mkdtemp(home) == NULL) {
		perror(program);
		return 1;
	}
	if (only.mode != FAULT_NONE)
		return run_only(&only);
	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	sigprocmask(SIG_BLOCK, &child, NULL);
	status = run_sweep();
	(void)nftw(home, remove_one, 8, FTW_DEPTH | FTW_PHYS);
	return status;
}
