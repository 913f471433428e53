#include "deploy/root/respond.h"

#include "deploy/channel.h"
#include "deploy/pure/notice.h"
#include "deploy/root/child.h"
#include "deploy/root/run.h"
#include "deploy/root/trust.h"
#include "io/os/clock.h"
#include "io/os/spawn.h"

#include <poll.h>
#include <signal.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>

#define REST_MS 3000 /* after an examination, at least */
/* A rest, or an examination with findings, ends after this. Both and the 60 s
 * of a `health` that hangs then fit into the 90 s of `check`. */
#define LONG_MS 14000

/* A question that is being answered. */
struct job {
	const char *text;
	struct question question;
	int socket; /* for the answer */
};

static void send_answer(const struct job *j, struct buf *answer)
{
	send(j->socket, allocated((char *)buf_text(answer)), answer->len,
	     MSG_NOSIGNAL);
	buf_free(answer);
}

static void send_text(const struct job *j, enum verdict result,
		      const char *body)
{
	struct buf answer = { 0 };

	answer_begin(result, 0, 0, &answer);
	buf_str(&answer, body);
	send_answer(j, &answer);
}

/* Forks a worker, and returns as fork does. The worker closes the inherited
 * descriptors, because the lock of the state would block the next agent. */
static pid_t fork_worker(const struct responder *r, struct job *j)
{
	pid_t pid = fork();

	if (pid != 0)
		return pid;
	if (!child_isolate(j->socket, r->stop_fd))
		_exit(EXIT_FAILURE);
	j->socket = STDIN_FILENO;
	return 0;
}

/* Runs the verified script, and answers with its status and output. */
static void execute(const struct job *j, int64_t left_ms, int stop_fd)
{
	const struct question *q = &j->question;
	char *script = strndup(q->script, (size_t)(q->signature - q->script));
	char *argv[] = { "/bin/sh", "-c", "--", allocated(script), NULL };
	struct spawn how = { argv,
			     environ,
			     .timeout_ms = left_ms,
			     .stop_fd = stop_fd,
			     .dies_with_us = true,
			     .keeps_children = true,
			     .adopts_orphans = true,
			     .tail_max = q->output_max };
	struct buf answer = { 0 };
	struct spawn_end end;
	int status;

	if (spawn_run(&how, &end) != ERR_OK) {
		error_set("agent: cannot run sh: %m");
		send_text(j, VERDICT_REFUSED, error_text());
	} else if (end.stopped) {
		send_text(j, VERDICT_UNKNOWN,
			  "a shutdown or a signal ended it");
	} else {
		status = WIFSIGNALED(end.status) ? 128 + WTERMSIG(end.status)
						 : WEXITSTATUS(end.status);
		answer_begin(ticket_result(end.timed_out, status), status,
			     end.output_bytes, &answer);
		answer_add_text(end.errors.data, end.errors.len, &answer);
		send_answer(j, &answer);
	}
	buf_free(&end.errors);
	free(script);
}

/* Logs the whole script, which SAY would truncate. */
static void log_command(const struct question *q, const char *signer)
{
	struct buf line = { 0 };

	buf_fmt(&line, "deploy: command %s, signed by ", q->id);
	buf_visible(&line, signer, strlen(signer));
	buf_str(&line, ": ");
	buf_visible(&line, q->script, (size_t)(q->signature - q->script));
	fprintf(stderr, "%s\n", buf_said(&line));
	buf_free(&line);
}

/* Runs the command if it is signed and on time. The time is checked last,
 * because verifying may be slow. */
static void run_command(const struct responder *r, const struct job *j,
			const struct ticket *t)
{
	const struct question *q = &j->question;
	struct signed_text s = { j->text, q->signature, RUN_NAMESPACE,
				 NOTICE_IDENTITY, "everything" };
	char signer[SIGNER_MAX] = "";
	bool ok = trust_signature(&s, r->installer->config, NULL, signer);
	int64_t left_ms;

	if (ok)
		log_command(q, signer);
	left_ms = ticket_left_ms(t, q, clock_ms());
	if (ok && (left_ms > 0 || FAIL("it arrived after the end of --wait"))) {
		execute(j, left_ms, r->stop_fd);
		return;
	}
	send_text(j, VERDICT_REFUSED, error_text());
	SAY("refused the command %s: %s", q->id, error_text());
}

/* Spends the ticket before anything else, so that a refusal is final too. */
static void start_command(struct responder *r, struct job *j)
{
	struct ticket *t = ticket_spend(r->tickets, &j->question);
	pid_t pid;

	if (t == NULL) {
		send_text(j, VERDICT_UNKNOWN, "the agent has restarted");
	} else if ((pid = fork_worker(r, j)) < 0) {
		error_set("agent: cannot fork: %m");
		send_text(j, VERDICT_REFUSED, error_text());
	} else if (pid > 0) {
		t->worker = pid;
	} else {
		run_command(r, j, t);
		_exit(EXIT_SUCCESS);
	}
}

static void issue_ticket(struct responder *r, const struct job *j)
{
	struct hash number;

	crypto_random(&number, sizeof number);
	if (ticket_issue(r->tickets, number, clock_ms()))
		send_text(j, VERDICT_OK, hash_text(number).s);
	else
		send_text(j, VERDICT_REFUSED, error_text());
}

/* Appends the findings of an installed target. `health` runs only while its
 * signer is trusted, because any member can ask for it. */
static void examine(const struct record *r, const char *config, struct buf *out)
{
	const struct release *release = &r->installed.release;

	if (install_is_edited(r))
		finding_format(r->name, VERDICT_EDITED, "", out);
	if (!trust_verify(release, config, NULL).verified) {
		error_set("signed by %s; %s", r->result.signer, error_text());
		finding_format(r->name, VERDICT_REVOKED, error_text(), out);
	} else if (!run_step(&release->target, STEP_HEALTH)) {
		finding_format(r->name, VERDICT_UNHEALTHY, error_text(), out);
	}
}

/* Forks the examiner. It rests after its answer, and no other starts meanwhile,
 * so that checks cannot keep the machine busy. */
static void start_examination(struct responder *r, struct job *j)
{
	const struct installer *in = r->installer;
	int64_t start_ms = clock_ms();
	struct buf answer = { 0 };
	pid_t pid = fork_worker(r, j);
	size_t empty; /* the length of an answer without findings */

	r->examiner = MAX(pid, 0);
	if (pid != 0)
		return;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	answer_begin(VERDICT_OK, 0, 0, &answer);
	empty = answer.len;
	for (struct record *t = in->records.first; t != NULL; t = t->next) {
		if (t->installed.release.content.size > 0)
			examine(t, in->config, &answer);
		if (answer.len > empty + j->question.output_max ||
		    (answer.len > empty && clock_ms() > start_ms + LONG_MS))
			break;
	}
	send_answer(j, &answer);
	poll(NULL, 0, (int)MIN(MAX(REST_MS, clock_ms() - start_ms), LONG_MS));
	_exit(EXIT_SUCCESS);
}

/* Parses the question for the name in the trusted configuration, so that the
 * courier cannot have another machine's command run here. */
static bool read_question(const struct responder *r, struct job *j)
{
	struct about machine;

	if (!trust_machine(r->installer->config, &machine))
		return false;
	if (!question_parse(j->text, machine.name, &j->question))
		return FAIL("the configuration has the name %s", machine.name);
	return setenv("MACHINE", machine.name, 1) == 0 || FAIL("%m");
}

int respond(struct responder *r, const char *text)
{
	struct job j = { .text = text };
	int ends[2];

	if (!channel_pair(SOCK_SEQPACKET, ends))
		return -1;
	j.socket = ends[0];
	respond_reap(r);
	if (!read_question(r, &j)) {
		error_set("agent: %s", error_text());
		send_text(&j, VERDICT_UNKNOWN, error_text());
	} else if (j.question.kind == QUESTION_TICKET) {
		issue_ticket(r, &j);
	} else if (j.question.kind == QUESTION_RUN) {
		start_command(r, &j);
	} else if (r->examiner == 0) {
		start_examination(r, &j);
	}
	close(ends[0]);
	return ends[1];
}

static bool is_running(int *worker)
{
	if (*worker != 0 && waitpid(*worker, NULL, WNOHANG) != 0)
		*worker = 0;
	return *worker != 0;
}

bool respond_reap(struct responder *r)
{
	bool running = is_running(&r->examiner);

	for (size_t i = 0; i < TICKETS; i++)
		running |= is_running(&r->tickets[i].worker);
	return running;
}

void respond_interrupt(struct responder *r)
{
	if (r->examiner != 0)
		kill(r->examiner, SIGKILL);
}

void respond_stop(struct responder *r)
{
	if (!respond_reap(r) || !run_is_shutting_down())
		return;
	for (size_t i = 0; i < TICKETS; i++)
		if (r->tickets[i].worker != 0)
			kill(r->tickets[i].worker, SIGTERM);
}
