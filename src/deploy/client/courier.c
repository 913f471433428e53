#include "deploy/client/courier.h"

#include "deploy/channel.h"
#include "deploy/client/network.h"
#include "io/os/clock.h"

#include <poll.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#define TICK_MS 1000
#define INSPECTION_MS 3600000
#define FETCH_SLICE_MS \
	2000 /* then other targets go on, while the daemon fetches */
#define FETCH_PAUSE_MAX_MS 60000

/* The result that this machine publishes for a target. */
struct report {
	char name[TARGET_NAME_MAX + 1];
	struct result result;
	struct report *next;
};

/* What has become of an offered release. */
struct offer {
	struct key key;
	struct hash id;
	bool asked;
	enum outcome outcome;
	struct backoff retry;
	uint64_t fetched;
	int64_t slice_end_ms;
	struct offer *next;
};

struct courier {
	int channel;
	seedpeer *peer;
	struct machine self;
	char patterns[1024];
	struct listing values;
	struct report *reports;
	struct offer *offers;
	struct backoff publication;
	int64_t wake_ms, inspection_ms;
	char warning[ERROR_MAX];
};

static bool is_stopping(const struct courier *c, int wait_ms)
{
	return poll(&(struct pollfd){ c->channel, POLLRDHUP, 0 }, 1, wait_ms) >
	       0;
}

/* Logs the error, unless it repeats the previous one. */
static void warn(struct courier *c)
{
	if (strcmp(c->warning, error_text()) != 0)
		SAY("%s", error_text());
	FORMAT(c->warning, "%s", error_text());
}

static void wake_at(struct courier *c, int64_t time_ms)
{
	c->wake_ms = MIN(c->wake_ms, time_ms);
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
			    published.error);
	return &r->result;
}

/* Sends a request to the root process, and serves it until it is done. */
static bool request(struct courier *c, uint8_t kind, const struct release *r,
		    struct reply *reply)
{
	struct request q = { .kind = kind };
	int fd;

	FORMAT(q.release, "%s", r != NULL ? r->text : "");
	if (send(c->channel, &q, sizeof q, MSG_NOSIGNAL) < 0)
		return false;
	while (channel_receive(c->channel, reply, &fd)) {
		if (reply->kind == REPLY_DONE)
			return true;
		if (reply->kind == REPLY_TARGET) {
			result_for(c, reply->name, &reply->result)->edited =
				reply->result.edited;
			continue;
		}
		if (!network_ok(seedpeer_get_fd(
			    c->peer, key_of_release(KEY_CONTENT, r).text, fd,
			    NULL, NULL)))
			warn(c);
		close(fd);
	}
	return false;
}

/* Makes a key hold the text, or deletes it for NULL. Writes without news back
 * off, because a machine of the same name would answer each with its own. */
static bool publish_value(struct courier *c, const char *key, const char *text,
			  bool *differs)
{
	const char *current = listing_find(&c->values, key);

	if (current == text ||
	    (current != NULL && text != NULL && strcmp(current, text) == 0))
		return true;
	*differs = true;
	return clock_ms() < c->publication.due_ms ||
	       network_ok(text != NULL ? seedpeer_put(c->peer, key, text,
						      strlen(text))
				       : seedpeer_delete(c->peer, key));
}

/* Corrects the results, and only then vouches for them with the agent's key. */
static void publish(struct courier *c)
{
	const char *machine = c->self.about.name;
	bool ok = true, differs = false,
	     due = clock_ms() >= c->publication.due_ms;

	for (struct report *r = c->reports; r != NULL; r = r->next) {
		char *text = r->result.serial > 0 || *r->result.error != '\0'
				     ? result_encode(&r->result)
				     : NULL;

		ok = ok &&
		     publish_value(c, key_of_machine(r->name, machine).text,
				   text, &differs);
		free(text);
	}
	if (!ok || !publish_value(c, key_of_machine(NULL, machine).text,
				  c->self.since, &differs))
		warn(c);
	if (differs && due)
		backoff_extend(&c->publication, clock_ms(), PAUSE_MAX_MS);
	if (differs)
		wake_at(c, c->publication.due_ms);
}

/* Forgets withdrawn releases, and makes refused and undelivered ones due. */
static void reconsider(struct courier *c)
{
	for (struct offer **at = &c->offers, *o; (o = *at) != NULL;) {
		if (o->outcome != OUTCOME_FAILED)
			o->retry = (struct backoff){ 0 };
		if (listing_find(&c->values, o->key.text) != NULL) {
			at = &o->next;
		} else {
			*at = o->next;
			free(o);
		}
	}
}

static struct offer *offer_for(struct courier *c, const struct release *r)
{
	struct hash id = hash_of(r->text, strlen(r->text));
	struct offer *o;

	for (o = c->offers; o != NULL; o = o->next)
		if (crypto_equal(&o->id, &id))
			return o;
	o = allocated(malloc(sizeof *o));
	*o = (struct offer){ key_of_release(KEY_RELEASE, r), id,
			     .next = c->offers };
	return c->offers = o;
}

/* Ends the wait for content after its slice, unless it is being verified. */
static int watch_fetch(void *offer, int stage, uint64_t done, uint64_t total)
{
	struct offer *o = offer;

	(void)stage;
	if (done > o->fetched)
		o->retry.pause_ms = 0;
	o->fetched = MAX(o->fetched, done);
	return clock_ms() > o->slice_end_ms && (total == 0 || done < total);
}

/* Has the root process install an accepted release, if its content is here. */
static bool deliver(struct courier *c, const struct release *r, struct offer *o,
		    struct reply *reply)
{
	o->slice_end_ms = clock_ms() + FETCH_SLICE_MS;
	if (r->content.size == 0 ||
	    network_ok(seedpeer_fetch(c->peer,
				      key_of_release(KEY_CONTENT, r).text,
				      watch_fetch, o)))
		return request(c, REQUEST_INSTALL, r, reply);
	if (errno == ENOSPC || errno == EPERM) {
		reply->outcome = OUTCOME_FAILED;
		FORMAT(reply->result.error, "content: %s", error_text());
	}
	return true;
}

static void try_release(struct courier *c, const struct release *r,
			struct offer *o)
{
	struct result *result = result_for(c, r->name, &(struct result){ 0 });
	struct reply reply;

	if (!request(c, REQUEST_ADMIT, r, &reply) ||
	    (reply.outcome == OUTCOME_ACCEPTED && !deliver(c, r, o, &reply)))
		return;
	if (reply.outcome == OUTCOME_INSTALLED ||
	    reply.outcome == OUTCOME_FINAL)
		*result = reply.result;
	if (reply.outcome == OUTCOME_FAILED)
		result_fail(result, r->serial, reply.result.error);
	if (reply.outcome == OUTCOME_REFUSED &&
	    (!o->asked || o->outcome != OUTCOME_REFUSED)) {
		result_fail(result, r->serial, reply.result.error);
		SAY("%s: %s", r->name, reply.result.error);
	}
	o->asked = true;
	o->outcome = reply.outcome;
	backoff_extend(&o->retry, clock_ms(),
		       o->outcome == OUTCOME_ACCEPTED ? FETCH_PAUSE_MAX_MS
						      : PAUSE_MAX_MS);
	c->publication = (struct backoff){ 0 };
}

/* Chooses the offer that has been due for longest, among each target's newest
 * release that is not refused. The signers go first, because they may revoke a
 * key; the rest waits for their download, until that has stalled. */
static struct offer *choose(struct courier *c, struct release *chosen)
{
	const struct about *self = &c->self.about;
	char decided[TARGET_NAME_MAX + 1] = "";
	struct offer *best = NULL, *o;
	struct release r;
	const char *trial;

	for (size_t i = c->values.count; i-- > 0;) {
		bool urgent;

		if (!listing_offer(&c->values.at[i], &r, &trial) ||
		    strcmp(r.name, decided) == 0 ||
		    !tags_match(r.target.tags, self->tags) ||
		    (trial != NULL &&
		     !text_lists(trial, ' ', self->name, strlen(self->name))))
			continue;
		o = offer_for(c, &r);
		if (!o->asked || o->outcome != OUTCOME_REFUSED)
			FORMAT(decided, "%s", r.name);
		if (o->asked && !decide_retry(o->outcome, trial == NULL))
			continue;
		urgent = strcmp(r.name, SIGNERS) == 0 &&
			 (o->retry.due_ms <= clock_ms() ||
			  (o->outcome == OUTCOME_ACCEPTED &&
			   o->retry.pause_ms < FETCH_PAUSE_MAX_MS));
		if (urgent || best == NULL ||
		    o->retry.due_ms < best->retry.due_ms) {
			best = o;
			*chosen = r;
		}
		if (urgent)
			break;
	}
	return best;
}

/* Has the disk inspected when that is due, and covers each published result. */
static bool inspect(struct courier *c)
{
	char name[TARGET_NAME_MAX + 1];
	struct reply reply;

	if (clock_ms() >= c->inspection_ms) {
		if (!request(c, REQUEST_INSPECT, NULL, &reply))
			return false;
		c->inspection_ms = clock_ms() + INSPECTION_MS;
		c->publication = (struct backoff){ 0 };
		reconsider(c);
	}
	for (size_t i = 0; i < c->values.count; i++) {
		const char *key = c->values.at[i].key;

		if (text_skip(&key, KEY_RESULT) && target_name(&key, name))
			result_for(c, name, &(struct result){ 0 });
	}
	return true;
}

/* Publishes what is known, and then tries at most one release. */
static bool work(struct courier *c)
{
	struct release r;
	struct offer *o;

	if (!network_list(c->peer, c->patterns, &c->values) || !inspect(c))
		return false;
	c->wake_ms = c->inspection_ms;
	publish(c);
	o = is_stopping(c, 0) ? NULL : choose(c, &r);
	if (o == NULL)
		return true;
	wake_at(c, o->retry.due_ms);
	if (clock_ms() >= o->retry.due_ms)
		try_release(c, &r, o);
	if (o->outcome == OUTCOME_INSTALLED && strcmp(r.name, SIGNERS) == 0)
		reconsider(c);
	return true;
}

static bool ask_self(const struct courier *c, struct machine *self)
{
	struct machine *found = NULL;
	size_t count;
	bool ok = network_machines(c->peer, "self", DAEMON_WAIT_MS, &found,
				   &count) &&
		  (count == 1 || FAIL("the daemon has no [peer] name"));

	if (ok)
		*self = *found;
	free(found);
	return ok;
}

/* Waits for the daemon, and follows the values that concern its machine. */
static bool attach(struct courier *c)
{
	const char *name = c->self.about.name;

	while (!ask_self(c, &c->self)) {
		warn(c);
		if (is_stopping(c, TICK_MS))
			return false;
	}
	FORMAT(c->patterns, KEY_RELEASE "> %s %s",
	       key_of_machine("*", name).text, key_of_machine(NULL, name).text);
	c->wake_ms = c->inspection_ms = 0;
	return network_ok(seedpeer_follow(c->peer, c->patterns));
}

/* Works for one run of the daemon. A stop still publishes the last result. */
static void serve(struct courier *c)
{
	struct machine now;

	SAY("the agent of %s is ready", c->self.about.name);
	*c->warning = '\0';
	for (bool last = false; !last;) {
		bool ok;

		if (network_wait(c->peer, c->channel,
				 MIN(TICK_MS, clock_left(c->wake_ms))))
			c->wake_ms = 0;
		last = is_stopping(c, 0);
		ok = ask_self(c, &now);
		if (ok && strcmp(now.since, c->self.since) != 0)
			return;
		if (!ok || (clock_ms() >= c->wake_ms && !work(c))) {
			warn(c);
			c->wake_ms = clock_ms() + TICK_MS;
		}
		if (ok && last)
			seedpeer_delete(
				c->peer,
				key_of_machine(NULL, now.about.name).text);
	}
}

void courier_run(int channel, const char *config)
{
	static struct courier c;
	struct reply ready;

	c.channel = channel;
	/* The root process answers once it has recovered, which may restore the
	 * configuration. */
	request(&c, REQUEST_ADMIT, NULL, &ready);
	for (int pause_ms = 0; !is_stopping(&c, pause_ms);
	     seedpeer_free(c.peer)) {
		c.peer = network_open(config, DAEMON_WAIT_MS);
		pause_ms = c.peer != NULL && attach(&c) ? 0 : TICK_MS;
		if (pause_ms == 0)
			serve(&c);
		else
			warn(&c);
	}
}
