#include "deploy/client/courier.h"

#include "deploy/channel.h"
#include "deploy/client/answers.h"
#include "deploy/client/progress.h"
#include "deploy/client/reporter.h"
#include "deploy/pure/contact.h"
#include "deploy/pure/offer.h"
#include "io/os/clock.h"
#include "io/os/dropins.h"

#include <poll.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define TICK_MS 1000
#define INSPECTION_MS 3600000
#define FETCH_SLICE_MS 2000 /* then the daemon fetches in the background */

/* The result that this machine publishes for a target. */
struct report {
	char name[TARGET_NAME_MAX + 1];
	struct result result;
	struct report *next;
};

struct courier {
	int channel;
	const char *config;
	int64_t loaded_us; /* the ctime of that file, as `peer` has it */
	seedpeer *peer;
	struct machine self;
	char patterns[1024];
	struct listing values;
	struct report *reports;
	struct reporter reporter;
	struct answers answers;
	struct offer *offers, *chosen;
	struct key content; /* of the chosen offer */
	struct claims claims;
	struct backoff publication, reload;
	bool wrote; /* in the last publication, so another must follow */
	int64_t wake_ms, inspection_ms, slice_end_ms;
	char warning[ERROR_MAX];
};

static bool is_stopping(const struct courier *c, int wait_ms)
{
	struct pollfd fds[] = { { c->channel, POLLRDHUP, 0 },
				{ c->reporter.keeper, POLLRDHUP, 0 } };

	return poll(fds, 2, wait_ms) > 0;
}

/* Logs the error, unless it repeats the previous one. */
static void warn(struct courier *c)
{
	if (strcmp(c->warning, error_text()) != 0)
		SAY("%s", error_text());
	FORMAT(c->warning, "%s", error_text());
}

/* Returns the result for a target. A new one begins as `stored`, with the
 * refusal that an earlier run has published: the root process stores none. */
static struct result *result_for(struct courier *c, const char *name,
				 const struct result *stored)
{
	struct result published;
	struct report *r;

	for (r = c->reports; r != NULL; r = r->next)
		if (strcmp(r->name, name) == 0)
			return &r->result;
	r = allocated(malloc(sizeof *r));
	*r = (struct report){ .result = *stored, .next = c->reports };
	FORMAT(r->name, "%s", name);
	c->reports = r;
	result_decode(
		&published,
		listing_find(&c->values,
			     key_of_machine(name, c->self.about.name).text));
	if (*stored->error == '\0' && published.serial == stored->serial)
		result_fail(&r->result, published.failed_serial,
			    published.error, published.blame);
	return &r->result;
}

/* Takes an inspected result, unless that would hide the refusal of a release
 * that was never attempted. */
static void take_result(struct courier *c, const struct reply *reply)
{
	struct result *r = result_for(c, reply->name, &reply->result);

	if (r->failed_serial == 0 || r->failed_serial == reply->attempted)
		*r = reply->result;
	r->edited = reply->result.edited;
}

static bool send_request(const struct courier *c, uint8_t kind,
			 const char *text)
{
	struct request q = { kind, c->claims, "" };

	FORMAT(q.text, "%s", text);
	return send(c->channel, &q, sizeof q, MSG_NOSIGNAL) == sizeof q;
}

/* Passes a question to the root process, and returns the socket of its answer.
 */
static int ask_root(void *courier, const char *text)
{
	const struct courier *c = courier;
	struct reply reply;
	int fd = -1;

	if (send_request(c, REQUEST_ANSWER, text))
		channel_receive(c->channel, &reply, &fd);
	return fd;
}

/* Sends a request to the root process, and serves it until it is done. */
static bool request(struct courier *c, uint8_t kind, const char *release,
		    struct reply *reply)
{
	int fd;

	if (!send_request(c, kind, release))
		return false;
	while (channel_receive(c->channel, reply, &fd)) {
		if (reply->kind == REPLY_DONE) {
			c->inspection_ms =
				MIN(c->inspection_ms, reply->review_ms);
			return true;
		}
		if (reply->kind == REPLY_TARGET) {
			take_result(c, reply);
			continue;
		}
		if (!network_ok(seedpeer_get_fd(c->peer, c->content.text, fd,
						NULL, NULL)))
			warn(c);
		close(fd);
	}
	return false;
}

/* Makes the key hold the text. An empty text deletes it. */
static bool correct(struct courier *c, struct key key, const char *text)
{
	const char *current = listing_find(&c->values, key.text);

	if (strcmp(current != NULL ? current : "", text) == 0)
		return true;
	c->wrote = true;
	if (*text == '\0')
		return network_ok(seedpeer_delete(c->peer, key.text));
	return network_ok(seedpeer_put(c->peer, key.text, text, strlen(text)));
}

/* Publishes how much of the chosen offer has arrived. */
static bool report_progress(struct courier *c, uint64_t bytes)
{
	const struct offer *o = c->chosen;

	return correct(
		c, key_below(KEY_PROGRESS, c->self.about.name),
		progress_format(&c->self, o != NULL ? &o->release : NULL, bytes)
			.text);
}

/* Keeps a note of a target that only an earlier disk had, because its result is
 * about to be deleted. An installation or a removal deletes the note. */
static bool note_loss(struct courier *c, const struct report *r)
{
	const char *name = c->self.about.name;
	struct result old;

	if (r->result.serial > 0)
		return correct(c, key_of_had(r->name, name), "");
	result_decode(&old, listing_find(&c->values,
					 key_of_machine(r->name, name).text));
	return old.serial == 0 || old.removed ||
	       correct(c, key_of_had(r->name, name), old.version);
}

/* Corrects the results, and only then vouches for them with the agent's key.
 * It backs off, because a machine of the same name would answer each write. */
static void publish(struct courier *c)
{
	const char *name = c->self.about.name;
	bool ok = true;

	c->wrote = false;
	/* A push deletes the progress to ask for it. */
	if (!progress_is_current(&c->values, &c->self))
		report_progress(c, c->chosen != NULL ? c->chosen->fetched : 0);
	for (struct report *r = c->reports; ok && r != NULL; r = r->next) {
		bool empty = r->result.serial == 0 && *r->result.error == '\0';
		char *text;

		FORMAT(r->result.run, "%s", c->self.since);
		text = result_encode(&r->result);
		ok = note_loss(c, r) &&
		     correct(c, key_of_machine(r->name, name),
			     empty ? "" : text);
		free(text);
	}
	if (!ok || !correct(c, key_below(KEY_READY, name), c->self.since) ||
	    !correct(c, key_of_machine(NULL, name), c->self.since))
		warn(c);
	if (c->wrote)
		backoff_extend(&c->publication, clock_ms(), PAUSE_MAX_MS);
}

/* Lists the releases for this machine anew, and keeps their outcomes. */
static void update_offers(struct courier *c)
{
	const struct about *self = &c->self.about;
	struct offer *old = c->offers, *o;
	struct release r;
	const char *trial;

	c->offers = NULL;
	for (size_t i = 0; i < c->values.count; i++) {
		if (!listing_offer(&c->values.at[i], &r, &trial) ||
		    !tags_match(r.target.tags, self->tags) ||
		    (trial != NULL &&
		     !text_lists(trial, ' ', self->name, strlen(self->name))))
			continue;
		o = allocated(malloc(sizeof *o));
		*o = (struct offer){ r, .outcome = OUTCOME_ACCEPTED };
		for (const struct offer *k = old; k != NULL; k = k->next)
			if (strcmp(k->release.text, r.text) == 0)
				*o = *k;
		o->stable = trial == NULL;
		o->last = o->stable || text_skip(&trial, LAST_WAVE " ");
		o->next = c->offers;
		c->offers = o;
	}
	for (; (o = old) != NULL; free(o))
		old = o->next;
}

/* Ends the wait for content after its slice, unless it is being verified. */
static int watch_fetch(void *courier, int stage, uint64_t done, uint64_t total)
{
	const struct courier *c = courier;

	(void)stage;
	if (done > c->chosen->fetched)
		c->chosen->retry.pause_ms = 0;
	c->chosen->fetched = MAX(c->chosen->fetched, done);
	return clock_ms() > c->slice_end_ms && (total == 0 || done < total);
}

/* Tells the push that its trial begins here, so that it does not move on if
 * this machine goes silent. It relies on that only from an agent that has
 * published its progress. */
static bool announce(struct courier *c)
{
	if (c->chosen->last ||
	    report_progress(c, c->chosen->release.content.size) ||
	    !progress_is_current(&c->values, &c->self))
		return true;
	warn(c);
	offer_note(c->chosen, OUTCOME_ACCEPTED, c->offers, clock_ms());
	return false;
}

/* Has the root process install an accepted release, if its content is here. */
static bool deliver(struct courier *c, const struct release *r,
		    struct reply *reply)
{
	c->content = key_of_release(KEY_CONTENT, r);
	c->slice_end_ms = clock_ms() + FETCH_SLICE_MS;
	if (r->content.size == 0 ||
	    network_ok(
		    seedpeer_fetch(c->peer, c->content.text, watch_fetch, c)))
		return announce(c) &&
		       request(c, REQUEST_INSTALL, r->text, reply);
	if (errno == ENOSPC || errno == ENOTSUP) {
		reply->outcome = OUTCOME_FAILED;
		reply->result = *result_for(c, r->name, &reply->result);
		error_set("content: %s", error_text());
		result_fail(&reply->result, r->serial, error_text(),
			    BLAME_MACHINE);
	} else if (offer_reports_progress(c->chosen, clock_ms())) {
		report_progress(c, c->chosen->fetched);
	} else if (errno != ECANCELED && errno != ENOENT) {
		warn(c);
	}
	return true;
}

static void try_offer(struct courier *c, struct offer *o)
{
	const struct release *r = &o->release;
	struct result *result = result_for(c, r->name, &(struct result){ 0 });
	struct reply reply;

	c->publication = (struct backoff){ 0 };
	c->claims = (struct claims){ .backlog = offer_backlog(c->offers) };
	if ((int64_t)(r->serial / 1000) > clock_wall_ms() + CLOCK_SLACK_MS)
		c->claims.behind_ms =
			network_figure(c->peer, "clock_behind_ms");
	if (!request(c, REQUEST_ADMIT, r->text, &reply) ||
	    (reply.outcome == OUTCOME_ACCEPTED && !deliver(c, r, &reply)))
		return;
	if (reply.outcome == OUTCOME_INSTALLED ||
	    reply.outcome == OUTCOME_POSTPONED ||
	    reply.outcome == OUTCOME_FINAL || reply.outcome == OUTCOME_FAILED)
		*result = reply.result;
	if (reply.outcome == OUTCOME_REFUSED && o->outcome != OUTCOME_REFUSED) {
		result_fail(result, r->serial, reply.result.error,
			    reply.result.blame);
		SAY("%s: %s", r->name, reply.result.error);
	}
	offer_note(o, reply.outcome, c->offers, clock_ms());
}

/* Has the disk inspected when that is due, and covers each published result. */
static bool inspect(struct courier *c)
{
	char name[TARGET_NAME_MAX + 1];
	struct reply reply;

	if (clock_ms() >= c->inspection_ms) {
		if (!request(c, REQUEST_INSPECT, "", &reply))
			return false;
		c->inspection_ms =
			MIN(reply.review_ms, clock_ms() + INSPECTION_MS);
		c->publication = (struct backoff){ 0 };
		offer_reconsider(c->offers);
	}
	for (size_t i = 0; i < c->values.count; i++) {
		const char *key = c->values.at[i].key;

		if (text_skip(&key, KEY_RESULT) && target_name(&key, name))
			result_for(c, name, &(struct result){ 0 });
	}
	return true;
}

/* Publishes what is known, serves the questions, and then tries at most one
 * release. */
static bool work(struct courier *c, bool last)
{
	bool due, ok;

	if (!network_list(c->peer, c->patterns, &c->values) || !inspect(c))
		return false;
	update_offers(c);
	c->chosen = offer_choose(c->offers, clock_ms());
	c->wake_ms = c->chosen != NULL ? c->chosen->retry.due_ms : INT64_MAX;
	due = c->chosen != NULL && clock_ms() >= c->wake_ms;
	/* A wrong result must not last through a whole installation. */
	if (due || clock_ms() >= c->publication.due_ms)
		publish(c);
	c->wake_ms = MIN(c->wake_ms, c->inspection_ms);
	if (c->wrote)
		c->wake_ms = MIN(c->wake_ms, c->publication.due_ms);
	ok = answers_work(&c->answers, c->peer, &c->values, c->self.about.name,
			  last);
	c->wake_ms = MIN(c->wake_ms, c->answers.due_ms);
	if (due && !is_stopping(c, 0))
		try_offer(c, c->chosen);
	return ok;
}

static bool ask_self(seedpeer *p, struct machine *self)
{
	struct machine *found = NULL;
	size_t count;
	bool ok = network_machines(p, "self", DAEMON_WAIT_MS, &found, &count) &&
		  (count == 1 || FAIL("the daemon has no [peer] name"));

	if (ok)
		*self = *found;
	free(found);
	return ok;
}

/* Returns a number that changes with the configuration and its drop-ins. */
static int64_t config_time(const struct courier *c)
{
	struct stat st;

	if (stat(c->config, &st) != 0)
		return 0;
	return dropins_stamp(c->config) ^
	       ((int64_t)st.st_ctim.tv_sec * 1000000 +
		st.st_ctim.tv_nsec / 1000);
}

/* Returns whether the configuration has changed, and the daemon accepts the new
 * one. It may then refuse a handle with the old seeds. */
static bool is_outdated(struct courier *c)
{
	struct machine self;
	seedpeer *fresh;
	bool works;

	if (config_time(c) == c->loaded_us || clock_ms() < c->reload.due_ms)
		return false;
	fresh = network_open(c->config, TICK_MS);
	works = fresh != NULL && ask_self(fresh, &self);
	if (!works && c->reload.pause_ms == 0)
		SAY("cannot use the new configuration yet: %s", error_text());
	seedpeer_free(fresh);
	backoff_extend(&c->reload, clock_ms(), DAEMON_WAIT_MS);
	return works;
}

/* Waits for the daemon, and follows the values that concern its machine. */
static bool attach(struct courier *c)
{
	const char *name = c->self.about.name;
	char all[sizeof c->patterns + sizeof MACHINE_PATTERNS];

	while (!ask_self(c->peer, &c->self)) {
		warn(c);
		if (config_time(c) != c->loaded_us || is_stopping(c, TICK_MS))
			return false;
	}
	FORMAT(c->patterns, KEY_RELEASE "> " KEY_QUESTION "*.* %s",
	       patterns_of_agent(name).text);
	c->wake_ms = c->inspection_ms = 0;
	c->reporter.changed = true;
	FORMAT(all, "%s " MACHINE_PATTERNS, c->patterns);
	return network_ok(seedpeer_follow(c->peer, all));
}

/* Withdraws what vouches for this agent. The next one may be an older release.
 */
static void take_leave(struct courier *c, const char *name)
{
	struct key key = key_below(KEY_PROGRESS, name);
	struct seedpeer_value *v;

	seedpeer_delete(c->peer, key_of_machine(NULL, name).text);
	seedpeer_delete(c->peer, key_below(KEY_READY, name).text);
	if (seedpeer_get(c->peer, key.text, &v) != 0)
		return;
	if (strrchr(v->data, ' ') != NULL) /* before the run */
		seedpeer_put(c->peer, key.text, v->data,
			     (size_t)(strrchr(v->data, ' ') -
				      (const char *)v->data));
	free(v);
}

/* Waits for a change, an answer, or the end of the root process. After a
 * failure, an answer that is still unpublished must not end each wait. */
static void await_work(struct courier *c, bool failed)
{
	int fds[1 + PENDING_MAX] = { c->channel };
	size_t count = 1;

	for (size_t i = 0; !failed && i < c->answers.count; i++)
		fds[count++] = c->answers.at[i].socket;
	if (network_wait(c->peer, fds, count,
			 MIN(TICK_MS, clock_left(c->wake_ms)))) {
		c->wake_ms = 0;
		c->reporter.changed = true;
	}
}

/* Works for one run of the daemon. A stop still publishes the last result. */
static void serve(struct courier *c)
{
	struct machine now;

	SAY("the agent of %s is ready", c->self.about.name);
	*c->warning = '\0';
	for (bool last = false, failed = false; !last;) {
		bool ok;

		await_work(c, failed);
		last = is_stopping(c, 0);
		if (!last && is_outdated(c))
			return;
		ok = ask_self(c->peer, &now);
		if (ok && strcmp(now.since, c->self.since) != 0)
			return;
		if (ok && !last && !reporter_work(&c->reporter, c->peer, &now))
			warn(c);
		failed = !ok ||
			 ((last || clock_ms() >= c->wake_ms) && !work(c, last));
		if (failed) {
			warn(c);
			c->wake_ms = clock_ms() + TICK_MS;
		}
		if (ok && last)
			take_leave(c, now.about.name);
	}
}

bool courier_probe(const char *config, bool indirect)
{
	struct courier c = { .peer = network_open(config, DAEMON_WAIT_MS) };
	bool ok = c.peer != NULL && ask_self(c.peer, &c.self);
	char *json = NULL;

	if (ok && network_ok(seedpeer_ask(
			  c.peer, indirect ? "reach relay" : "reach", &json)))
		fputs(json, stdout);
	else if (ok && errno == ENOTSUP &&
		 network_ok(seedpeer_ask(c.peer, "members", &json)))
		puts(CONTACT_SEED);
	else
		ok = false;
	free(json);
	seedpeer_free(c.peer);
	return ok;
}

void courier_run(int channel, int keeper, const char *config)
{
	static struct courier c;
	struct reply ready;

	c.channel = channel;
	c.config = config;
	c.answers = (struct answers){ .ask = ask_root, .ctx = &c };
	/* The root process answers once it has recovered, which may restore the
	 * configuration. */
	request(&c, REQUEST_ADMIT, "", &ready);
	reporter_start(&c.reporter, keeper);
	for (int pause_ms = 0; !is_stopping(&c, pause_ms);
	     seedpeer_free(c.peer)) {
		c.loaded_us = config_time(&c);
		c.reload = (struct backoff){ 0 };
		c.peer = network_open(config, DAEMON_WAIT_MS);
		pause_ms = c.peer != NULL && attach(&c) ? 0 : TICK_MS;
		if (pause_ms == 0)
			serve(&c);
		else
			warn(&c);
	}
}
