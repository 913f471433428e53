/* `deploy exclude` and `rekey`: issue a notice, and wait for the machines. */
#include "base/typed.h"
#include "deploy/client/progress.h"
#include "deploy/client/tool.h"
#include "deploy/keys/inquiry.h"
#include "deploy/pure/draft.h"
#include "deploy/root/daemons.h"
#include "deploy/root/durable.h"
#include "io/os/clock.h"
#include "io/os/files.h"

#include <poll.h>
#include <sys/param.h>

#define TICK_MS 500
#define GATHER_MS 50 /* lets reports that arrive together share a listing */
/* Members that are no daemons report nothing, and read their key every second.
 */
#define PROGRAMS_MS 1100

struct exclusion {
	const struct arguments *a;
	struct order order;
	struct inquiry inquiry;
	struct buf text; /* of the notice */
	struct notice notice;
	struct key_list late; /* keys that were first seen after --since */
	struct buf doubts;
};

static bool read_since(const char *text, struct order *o)
{
	static const char *const formats[] = { "%Y-%m-%d", "%Y-%m-%dT%H:%MZ",
					       "%Y-%m-%dT%H:%M:%SZ" };
	char again[CLOCK_TEXT_MAX];

	o->since_ms = o->now_ms = (uint64_t)clock_wall_ms();
	for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
		struct tm tm = { 0 };
		const char *end = strptime(text, formats[i], &tm);
		time_t seconds = end != NULL && *end == '\0' ? timegm(&tm) : -1;

		/* The comparison refuses a day that the month lacks. */
		clock_format((int64_t)MAX(seconds, 0) * 1000, again);
		if (seconds >= 0 &&
		    strncmp(again, text, strcspn(text, "Z")) == 0) {
			o->since_ms = (uint64_t)seconds * 1000;
			return true;
		}
	}
	return strcmp(text, "now") == 0 ||
	       FAIL("--since: expected a UTC time such as 2026-12-20 or "
		    "2026-12-20T18:00Z, or now");
}

static bool read_kept(char *list, struct key_list *kept)
{
	for (char *key; (key = strsep(&list, ",")) != NULL;) {
		const char *name = strsep(&key, "=");
		struct key_entry e = { 0 };

		if (key == NULL || *name == '\0' ||
		    about_name_fault(name) != NULL)
			return FAIL("--keep: expected NAME=PUBLICKEY");
		if (!machine_key_is_valid(key))
			return FAIL("--keep: %s", error_text());
		FORMAT(e.name, "%s", name);
		FORMAT(e.key, "%s", key);
		key_list_add(kept, &e);
	}
	return true;
}

/* Reads the order from the arguments, or else a signed draft from stdin. */
static bool read_input(struct exclusion *x)
{
	const struct arguments *a = x->a;
	const char *fault;
	enum err e;

	x->order = (struct order){ a->operands, .count = (size_t)a->count };
	if (a->since != NULL)
		return read_since(a->since, &x->order) &&
		       read_kept(a->kept.len > 0 ? a->kept.data : NULL,
				 &x->order.kept);
	e = files_read_all(STDIN_FILENO, NOTICE_MAX, &x->text);
	fault = typed_encoding_fault(x->text.data, x->text.len);
	if (fault != NULL)
		return FAIL("the draft %s, and then sign it", fault);
	return e == ERR_OK || FAIL("cannot read the draft: %s", err_text(e));
}

/* Checks that this machine can hand the notice out, and take its key itself. */
static bool check_machine(struct inquiry *q)
{
	struct daemons seeds = daemons_check(&q->store, "seed", REMEDY_NONE);
	struct survey s = inquiry_survey(q);

	if (seeds.current + seeds.other == 0)
		return FAIL(
			"no seed runs here; run this on a machine with one");
	if (seeds.other > 0)
		return FAIL(
			"the local seed is silent, of an old release, or has "
			"other keys than %s; restart it",
			q->store.key_path);
	if (!keystore_is_claimed(&q->store))
		return FAIL("no agent runs here; see 'setup'");
	return durable_can_replace(q->store.key_path) && survey_is_current(&s);
}

/* Checks the notice as it is now. Its doubts replace those of the last check.
 */
static bool check(struct exclusion *x)
{
	struct survey s = inquiry_survey(&x->inquiry);

	buf_reset(&x->doubts);
	return draft_check(&s, &x->notice, &x->doubts) &&
	       (x->late.count + x->doubts.len == 0 || x->a->force ||
		FAIL("these machines could be cut off; resolve that, or add "
		     "--force"));
}

/* Creates the draft, and has it signed unless it is to be printed. */
static bool compose(struct exclusion *x)
{
	struct survey s = inquiry_survey(&x->inquiry);
	struct member_key key;
	bool ok;

	crypto_random(key.secret, sizeof key.secret);
	ok = draft_create(&s, &x->order, &key, &x->notice, &x->late);
	crypto_wipe(&key, sizeof key);
	if (ok)
		buf_str(&x->text, x->notice.text);
	return ok && check(x) &&
	       (x->a->draft ||
		tool_sign(&x->text, NOTICE_NAMESPACE, x->a->key));
}

/* Verifies and checks the signed notice under the lock, because signing takes
 * time. It keeps the lock if it succeeds. */
static bool admit(struct exclusion *x)
{
	struct keystore *k = &x->inquiry.store;

	notice_free(&x->notice);
	if (!keystore_lock(k))
		return false;
	if ((keystore_verify(k, buf_said(&x->text), &x->notice) ||
	     FAIL("invalid notice: %s", error_text())) &&
	    check(x))
		return true;
	keystore_unlock(k);
	return false;
}

/* Saves the notice and sends the hint. The lock keeps the agent from closing
 * the links before the hint has left. */
static bool issue(struct exclusion *x)
{
	struct keystore *k = &x->inquiry.store;
	char hint[DECIMAL_MAX + 1];
	bool ok = keystore_save(k, &x->notice);

	FORMAT(hint, "%" PRIu64, x->notice.head.serial);
	if (ok && !network_ok(seedpeer_put(x->inquiry.fleet.peer, KEY_HINT,
					   hint, strlen(hint))))
		SAY("the machines may need some minutes to find the notice: %s",
		    error_text());
	keystore_unlock(k);
	return ok;
}

static int await(struct exclusion *x)
{
	int64_t start_ms = clock_ms(), deadline_ms = start_ms + x->a->wait_ms;
	struct inquiry *q = &x->inquiry;
	bool follows = false, stale = true;
	char line[256];

	for (;;) {
		struct survey s;
		struct survey_result r;

		if (keystore_has_changed(&q->store))
			keystore_load(&q->store);
		if (!follows)
			follows = seedpeer_follow(q->fleet.peer,
						  KEY_REPORT "*") == 0;
		if (stale || !follows)
			stale = !network_list(q->fleet.peer, KEY_REPORT "*",
					      &q->fleet.values);
		s = inquiry_survey(q);
		r = survey_judge(&s, &x->notice);
		if (r.awaited == NULL || clock_ms() >= deadline_ms) {
			if (survey_passes(&r))
				poll(NULL, 0, PROGRAMS_MS);
			progress_show("");
			return inquiry_print(q, &r);
		}
		FORMAT(line,
		       "%zu of %zu applied; waiting for %s (%" PRId64 " s)",
		       r.applied, r.staying, r.awaited,
		       (clock_ms() - start_ms) / 1000);
		progress_show(line);
		free(r.rows);
		stale |= network_wait(q->fleet.peer, -1,
				      MIN(TICK_MS, clock_left(deadline_ms)));
		poll(NULL, 0, GATHER_MS);
	}
}

static void print_doubts(struct exclusion *x)
{
	char error[ERROR_MAX], time[CLOCK_TEXT_MAX];

	FORMAT(error, "%s", error_text());
	for (size_t i = 0; i < x->late.count; i++) {
		const struct key_entry *e = &x->late.at[i];

		clock_format((int64_t)MIN(e->time, INT64_C(1) << 47), time);
		SAY("a key of %s was first seen at %.19sZ, after --since; "
		    "if it is genuine, add --keep %s=%s",
		    e->name, time, e->name, e->key);
	}
	for (const char *at = buf_said(&x->doubts); *at != '\0';
	     at += strcspn(at, "\n") + 1)
		SAY("%.*s", (int)strcspn(at, "\n"), at);
	error_set("%s", error);
}

static int execute(struct exclusion *x)
{
	bool ok = check_machine(&x->inquiry) &&
		  (x->a->since == NULL || compose(x)) &&
		  (x->a->draft || admit(x));

	print_doubts(x);
	if (!ok) {
		SAY("%s; nothing was changed", error_text());
		return EXIT_USAGE;
	}
	if (x->a->draft)
		return fputs(x->notice.text, stdout) < 0;
	return issue(x) ? await(x) : EXIT_WITH(EXIT_FAILED);
}

int command_exclude(const struct arguments *a)
{
	static struct exclusion x;
	int status;

	x.a = a;
	if (!read_input(&x))
		return EXIT_WITH(EXIT_USAGE);
	status = inquiry_open(&x.inquiry, a);
	if (status == EXIT_DONE)
		status = execute(&x);
	inquiry_close(&x.inquiry);
	return status;
}
