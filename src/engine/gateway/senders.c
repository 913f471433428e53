#include "engine/gateway/senders.h"

#include "engine/gateway/rpc_publish.h"
#include "engine/gateway/sender_log.h"
#include "engine/member/hub/hub_journal.h"
#include "engine/member/journal.h"
#include "io/os/clock.h"
#include "io/os/files.h"
#include "io/os/state.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#define PREFIX "sender-"
#define SUFFIX ".log"
#define COMPACT_BYTES 32768
#define FILE_MAX (1 << 20)

/* A sender that a thread is using. */
struct sender {
	struct member *me;
	struct state *state;
	char file[STATE_NAME_MAX];
	size_t bytes; /* of the file */
	struct sender_log log;
	struct sender_entry next; /* that it is publishing */
	int error;                /* why that could not be noted */
	struct sender *other;     /* in `busy` */
};

static struct mutex mu = { PTHREAD_MUTEX_INITIALIZER }; /* senders.mu */
static struct sender *busy;

/* --- the files --- */

static int is_log(const struct dirent *entry)
{
	const char *name = entry->d_name, *suffix = strrchr(name, '.');

	return strstr(name, PREFIX) == name && strlen(name) < STATE_NAME_MAX &&
	       suffix != NULL && strcmp(suffix, SUFFIX) == 0;
}

/* Returns the number of senders, or -1 with errno. visit may be NULL. */
static int list_senders(struct sender *s, void (*visit)(struct sender *s))
{
	struct dirent **entries = NULL;
	int n = scandir(state_path(s->state, ""), &entries, is_log, NULL);

	for (int i = 0; i < n; i++) {
		if (visit != NULL) {
			memcpy(s->file, entries[i]->d_name,
			       strlen(entries[i]->d_name) + 1);
			visit(s);
		}
		free(entries[i]);
	}
	free((void *)entries);
	return n;
}

/* ERR_NOT_FOUND: the sender is new; ERR_VERSION; the errors of state_read. */
static enum err read_log(struct sender *s)
{
	struct buf text = { 0 };
	enum err e = state_read(s->state, s->file, FILE_MAX, &text);

	s->bytes = text.len;
	if (e == ERR_OK && !sender_log_parse(text.data, text.len, &s->log))
		e = ERR_VERSION;
	buf_free(&text);
	return e;
}

/* Appends an entry, or replaces the file by it. Returns 0 or an errno. */
static int write_entry(struct sender *s, const struct sender_entry *entry,
		       bool pending, bool replaces)
{
	struct buf text = { 0 };
	int error = ENOMEM;

	sender_log_add(&text, entry, pending);
	if (!text.failed)
		error = (replaces ? state_write
				  : state_append)(s->state, s->file, text.data,
						  text.len) == ERR_OK
				? 0
				: errno;
	buf_free(&text);
	return error;
}

/* Syncs the pending message and its entry, and then notes it as done. That
 * line needs no sync, because the store could tell the same. */
static bool complete(struct sender *s)
{
	struct outlook node = hub_outlook(s->me->hub);
	const struct range *m = &s->log.pending.message;

	if (state_sync(s->state, s->file) != ERR_OK ||
	    !journal_sync_here(
		    s->me, identity_equal(&m->run, &node.self) ? m->last : 0) ||
	    write_entry(s, &s->log.pending, false, false) != 0)
		return false;
	s->log = (struct sender_log){ .last = s->log.pending };
	return true;
}

/* A message that was given up is as good as unknown, so it is repeated. */
static enum fate pending_fate(const struct sender *s)
{
	struct range m = s->log.pending.message;
	enum fate fate = hub_fate(s->me->hub, &m);

	if (hub_had(s->me->hub, &m.run, m.last))
		return FATE_HELD;
	return fate == FATE_WANTED ? fate : FATE_UNKNOWN;
}

static enum sender_verdict judge(const struct sender *s)
{
	struct outlook node = hub_outlook(s->me->hub);

	return sender_log_judge(
		pending_fate(s), &node, journal_state(s->me->journal).id != 0,
		clock_ms() - s->me->started_ms < hub_alone_ms());
}

static void recover(struct sender *s)
{
	if (read_log(s) == ERR_OK && s->log.pending.number != 0 &&
	    pending_fate(s) == FATE_HELD)
		(void)complete(s);
}

void senders_recover(struct member *me)
{
	struct sender s = { .me = me };

	if (state_copy(&s.state, me->state) == ERR_OK)
		(void)list_senders(&s, recover);
	state_close(s.state);
}

/* --- one thread at a time for each sender --- */

static bool try_lock(struct sender *s)
{
	const struct sender *holder;

	mutex_lock(&mu);
	for (holder = busy; holder != NULL; holder = holder->other)
		if (strcmp(holder->file, s->file) == 0)
			break;
	if (holder == NULL)
		LL_PREPEND2(busy, s, other);
	mutex_unlock(&mu);
	return holder == NULL;
}

static void unlock(struct sender *s)
{
	mutex_lock(&mu);
	LL_DELETE2(busy, s, other);
	mutex_unlock(&mu);
}

/* --- the calls --- */

static enum rpc_status fail_file(struct rpc_call *c, struct sender *s,
				 const char *why)
{
	return rpc_fail(c, RPC_UNAVAILABLE, "%s: %s",
			state_path(s->state, s->file), why);
}

/* Reads the log, and decides about a pending message. */
static enum rpc_status load(struct rpc_call *c, struct sender *s)
{
	enum err e = read_log(s);
	enum sender_verdict verdict;

	if (e != ERR_OK && e != ERR_NOT_FOUND)
		return fail_file(
			c, s, e == ERR_SYSTEM ? strerror(errno) : err_text(e));
	if (s->log.pending.number == 0)
		return RPC_OK;
	do {
		verdict = judge(s);
		if (verdict == SENDER_PUBLISHED && complete(s))
			return RPC_OK;
		if (verdict == SENDER_NOT_PUBLISHED &&
		    write_entry(s, &s->log.last, false, true) == 0)
			return RPC_OK;
	} while (verdict == SENDER_WAIT && rpc_pause(c));
	return rpc_fail(c, RPC_UNCONFIRMED,
			"the outcome of message %" PRIu64 " is unknown: %s",
			s->log.pending.number,
			verdict == SENDER_WAIT
				? "it waits for the journal or a neighbor"
				: "the disk fails");
}

/* Creates the log, or shortens it. */
static enum rpc_status prepare(struct rpc_call *c, struct sender *s)
{
	int error = 0;

	if (s->bytes == 0 && list_senders(s, NULL) >= SENDERS_MAX)
		return rpc_fail(c, RPC_FULL,
				"the daemon has %d senders; forget one of "
				"%s*" SUFFIX,
				SENDERS_MAX, state_path(s->state, PREFIX));
	if (s->bytes == 0 || s->bytes > COMPACT_BYTES)
		error = write_entry(s, &s->log.last, false, true);
	return error == 0 ? rpc_await_room(c)
			  : fail_file(c, s, strerror(error));
}

/* Runs under publish_mu, before the journal commits the message. It syncs only
 * with `sync = always`, where each publisher holds that lock for a sync. If
 * that fails, the message still goes out: the line must not name another one.
 */
static bool note_pending(void *sender, const struct range *numbers,
			 uint64_t journal)
{
	struct sender *s = sender;

	if (numbers == NULL) /* the commit is late, and is awaited */
		return true;
	s->next.message = *numbers;
	s->error = journal != 0 ? write_entry(s, &s->next, true, false) : EIO;
	if (s->error == 0 && s->me->config->store.sync_ms == 0)
		(void)!state_sync(s->state, s->file);
	return s->error == 0;
}

/* Removes the pending line of an unsent message, whose seq will go to another
 * one. It first breaks the line's checksum, which needs no memory or room. */
static bool withdraw(struct sender *s)
{
	const char *path = state_path(s->state, s->file);
	struct stat st;

	if (s->next.message.last != 0 && stat(path, &st) == 0)
		(void)!truncate(path, st.st_size - 1);
	s->next.message = (struct range){ 0 };
	return write_entry(s, &s->log.last, false, true) == 0;
}

static enum rpc_status publish_next(struct rpc_call *c, struct sender *s)
{
	struct proxy proxy = { .numbered = note_pending, .ctx = s };
	enum rpc_status status = prepare(c, s);
	struct range sent;
	struct hash id;

	while (status == RPC_OK) {
		enum err e = rpc_send(c, proxy, &sent, &id);

		if (sent.last >= sent.first)
			break;
		if (s->error == EIO)
			return rpc_fail(c, RPC_UNAVAILABLE,
					"not published: the disk fails or "
					"stalls");
		if (s->error != 0)
			return fail_file(c, s, strerror(s->error));
		if (!withdraw(s) || e != ERR_REFUSED)
			status = rpc_fail(c, RPC_UNAVAILABLE,
					  "not published: %s", err_text(e));
	}
	if (status != RPC_OK)
		return status;
	s->log.pending = s->next;
	while (journal_state(s->me->journal).committed < sent.last &&
	       rpc_pause(c))
		journal_hurry(s->me->journal, sent.last, 0);
	if (!complete(s))
		return rpc_fail_unconfirmed(c);
	rpc_await_neighbor(c, &sent);
	return rpc_describe(c, &sent, &id);
}

static struct hash digest_of_message(const struct rpc_request *q)
{
	struct hash parts[] = { hash_of(q->topic, strlen(q->topic)),
				hash_of(q->data.at, q->data.n) };

	return hash_of(parts, sizeof parts);
}

/* A used number with other content is an error, so nothing is lost silently. */
static enum rpc_status publish(struct rpc_call *c, struct sender *s)
{
	const struct sender_entry *last = &s->log.last;

	s->next.number = c->request->number;
	s->next.digest = digest_of_message(c->request);
	if (s->next.number > last->number)
		return publish_next(c, s);
	if (s->next.number < last->number ||
	    !crypto_equal(&s->next.digest, &last->digest))
		return rpc_fail(c, RPC_USED_NUMBER,
				"%s has used the number %" PRIu64
				" for another message; the next must be higher",
				c->request->sender, last->number);
	rpc_await_neighbor(c, &last->message);
	return rpc_describe(c, &last->message, NULL);
}

static enum rpc_status forget(struct rpc_call *c, struct sender *s)
{
	const char *path = state_path(s->state, s->file);

	if ((unlink(path) != 0 && errno != ENOENT) || !files_sync_folder(path))
		return fail_file(c, s, strerror(errno));
	buf_str(&c->lines, "{\"number\":0}\n");
	return RPC_OK;
}

static enum rpc_status serve_locked(struct rpc_call *c, struct sender *s)
{
	enum rpc_status status;

	if (c->request->verb == RPC_FORGET)
		return forget(c, s);
	status = load(c, s);
	if (status != RPC_OK)
		return status;
	if (c->request->verb == RPC_PUBLISH)
		return publish(c, s);
	buf_fmt(&c->lines, "{\"number\":%" PRIu64 "}\n", s->log.last.number);
	return RPC_OK;
}

enum rpc_status senders_serve(struct rpc_call *c)
{
	struct sender s = { .me = c->client.me };
	enum rpc_status status;

	if (s.me->journal == NULL)
		return rpc_fail(c, RPC_UNSUPPORTED,
				"a sender needs a daemon with a journal; set "
				"[peer] state_dir");
	(void)snprintf(s.file, sizeof s.file, PREFIX "%s" SUFFIX,
		       c->request->sender);
	while (!try_lock(&s))
		if (!rpc_pause(c))
			return rpc_fail(c, RPC_UNAVAILABLE,
					"another call is using this sender");
	status = state_copy(&s.state, s.me->state) == ERR_OK
			 ? serve_locked(c, &s)
			 : rpc_fail(c, RPC_UNAVAILABLE, "%s", strerror(errno));
	state_close(s.state);
	unlock(&s);
	return status;
}
