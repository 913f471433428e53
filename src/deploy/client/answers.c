#include "deploy/client/answers.h"

#include "io/os/clock.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#define RETRY_MS 250

/* The arguments of answers_work. */
struct pass {
	struct answers *a;
	seedpeer *peer;
	const struct listing *values;
	const char *machine;
	bool leaving;
	int examination; /* the socket of one that began in this pass, or -1 */
};

static const char *find_question(const struct pass *p, const char *lane)
{
	return listing_find(p->values, key_of_question(lane).text);
}

/* Reads the answer without taking it from its socket. Returns false while none
 * has arrived. It is empty if the question must be asked again. */
static bool peek(const struct pass *p, const struct pending *j, struct buf *out)
{
	char packet[ANSWER_MAX];
	ssize_t n =
		recv(j->socket, packet, sizeof packet, MSG_PEEK | MSG_DONTWAIT);

	if (n < 0 && !p->leaving)
		return false;
	if (n > 0 || j->kind == QUESTION_RUN)
		buf_fmt(out, "%s ", j->id);
	if (n > 0) {
		buf_add(out, packet, (size_t)n);
	} else if (j->kind == QUESTION_RUN) {
		answer_begin(VERDICT_UNKNOWN, 0, 0, out);
		buf_str(out, n < 0 ? "the agent stopped while the command ran"
				   : "the process that ran it was killed");
	}
	return true;
}

/* Publishes an answer that has arrived, and closes its socket. It keeps the
 * answer if that fails, because a command may restart the daemon. */
static bool settle(const struct pass *p, struct pending *j)
{
	const char *text = find_question(p, j->lane);
	struct buf answer = { 0 };
	struct question q;
	bool ok = true;

	if (text != NULL && question_parse(text, p->machine, &q) &&
	    strcmp(q.id, j->id) == 0 && !peek(p, j, &answer))
		return true;
	if (answer.len > 0)
		ok = network_ok(seedpeer_put(
			p->peer, key_of_answer(j->lane, p->machine).text,
			answer.data, answer.len));
	else if (text != NULL)
		p->a->due_ms = clock_ms() + RETRY_MS;
	buf_free(&answer);
	if (ok) {
		close(j->socket);
		j->socket = -1;
	}
	return ok;
}

static bool is_open(const struct pass *p, const char *lane, const char *id)
{
	struct answer old;

	for (struct pending *j = p->a->at; j < p->a->at + p->a->count; j++)
		if (strcmp(j->lane, lane) == 0 && strcmp(j->id, id) == 0)
			return false;
	answer_parse(
		listing_find(p->values, key_of_answer(lane, p->machine).text),
		&old);
	return strcmp(old.id, id) != 0;
}

/* Passes a question on, unless it has its answer. Checks share an examination
 * only if that began after they arrived. */
static void pass_on(struct pass *p, const char *lane, const char *text)
{
	struct answers *a = p->a;
	struct pending j = { .socket = -1 };
	struct question q;

	if (!FORMAT(j.lane, "%s", lane) ||
	    !question_parse(text, p->machine, &q) || !is_open(p, lane, q.id))
		return;
	FORMAT(j.id, "%s", q.id);
	j.kind = q.kind;
	if (a->count < PENDING_MAX)
		j.socket = q.kind == QUESTION_CHECK && p->examination >= 0
				   ? fcntl(p->examination, F_DUPFD_CLOEXEC, 0)
				   : a->ask(a->ctx, text);
	if (j.socket < 0) {
		a->due_ms = clock_ms() + RETRY_MS;
		return;
	}
	if (q.kind == QUESTION_CHECK)
		p->examination = j.socket;
	a->at[a->count++] = j;
}

/* Deletes the answer to a command whose question is gone. Answers to checks
 * stay, because they tell when the machine last answered. */
static void retract(const struct pass *p, const char *key, const char *lane)
{
	char name[LANE_MAX + 1];

	FORMAT(name, "%.*s", (int)(strrchr(key, '.') - lane), lane);
	if (strstr(name, "." LANE_RUN) != NULL &&
	    find_question(p, name) == NULL)
		seedpeer_delete(p->peer, key);
}

bool answers_work(struct answers *a, seedpeer *peer,
		  const struct listing *values, const char *machine,
		  bool leaving)
{
	struct pass p = { a, peer, values, machine, leaving, -1 };
	size_t kept = 0;
	bool ok = true;

	a->due_ms = INT64_MAX;
	for (size_t i = 0; i < values->count; i++) {
		const struct listed *v = &values->at[i];
		const char *lane = v->key;

		if (text_skip(&lane, KEY_ANSWER))
			retract(&p, v->key, lane);
		else if (text_skip(&lane, KEY_QUESTION) && !leaving)
			pass_on(&p, lane, v->text);
	}
	for (struct pending *j = a->at; j < a->at + a->count; j++) {
		ok = ok && settle(&p, j);
		if (j->socket >= 0)
			a->at[kept++] = *j;
	}
	a->count = kept;
	return ok;
}
