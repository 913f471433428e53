#include "peer/cmd/applied.h"

#include "delivery/value_format.h"
#include "io/os/clock.h"
#include "io/os/complain.h"
#include "peer/cmd/query.h"
#include "peer/cmd/remote.h"
#include "peer/cmd/value_hints.h"
#include "roster/census.h"

#include <poll.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#define APPLIED_KEYS_MAX 1000 /* without earlier deletions */
#define ROUND_MAX_MS 8000
/* From the start of one round to that of the next; it doubles. */
#define PACE_FIRST_MS 125
#define FRESH_MS 200 /* older answers are confirmed before a success */
#define YIELD_MS 50  /* lets other clients use the relay */
#define SLOW_LIST_MS 1000
#define FILES_ROUND_MS 1000
#define FILES_WAIT_MS 60000

static struct sheet latest; /* of the last round that had results */

static int refuse(const char *why, int status)
{
	complain("peer: not written: %s\n", why);
	return status;
}

static bool is_daemon_old(const struct options *o)
{
	struct profile profile = options_profile(o);
	struct attach a = { &profile, &o->config, .values = true, .stop_fd = -1,
			    .conn.fd = -1 };
	struct buf why = { 0 };
	bool old = attach_daemon(&a, &why) >= OFFER_PARTIAL && !a.takes_repeats;

	framed_close(&a.conn);
	buf_free(&why);
	return old;
}

int applied_prepare(const struct options *o, size_t keys)
{
	struct request q = { .lists = true };
	int status;

	if (!o->applied)
		return EXIT_DONE;
	if (keys == 0 || keys > APPLIED_KEYS_MAX)
		return refuse(keys == 0 ? "there is no key to apply"
					: "--applied takes at most 1,000 keys",
			      EXIT_FAILED);
	if (is_daemon_old(o))
		return refuse("the local daemon is too old for --applied",
			      EXIT_FAILED);
	query_describe(o, &q);
	status = query_round(o, &q, &latest);
	if (status != EXIT_DONE)
		return refuse(buf_said(&latest.notes), status);
	if (latest.count > 0)
		return EXIT_DONE;
	complain("peer: not written: no member is selected%s\n",
		 buf_said(&latest.notes));
	return EXIT_FAILED;
}

/* --- rounds --- */

/* Names the member that has the smallest part of its file, if there is any. */
static void add_slowest(struct buf *out)
{
	uint64_t least = 100;

	for (size_t i = 0; i < latest.count; i++) {
		const struct sheet_row *r = &latest.rows[i];
		struct fetched f = r->fetched;

		if (r->settled || 100 * f.held >= least * f.size)
			continue;
		least = 100 * f.held / f.size;
		buf_reset(out);
		census_add_member(out, &(size_t){ 0 }, "", &r->member);
		buf_fmt(out, " %s, %d%% of %.1f MiB; ", r->word, (int)least,
			(double)f.size / (1 << 20));
	}
}

static void show_progress(const struct request *q)
{
	size_t open = 0, failed = 0;
	struct buf names = { 0 }, slowest = { 0 };
	char text[400];

	for (size_t i = 0; i < latest.count; i++) {
		const struct sheet_row *r = &latest.rows[i];

		if (!r->settled)
			census_add_member(&names, &open,
					  "; pending: ", &r->member);
		failed += r->settled &&
			  request_weigh(q, r->word) == STANDING_FAILURE;
	}
	add_slowest(&slowest);
	(void)snprintf(text, sizeof text,
		       "%swaiting for %zu of %zu members, %zu failed%s ",
		       buf_said(&slowest), open, latest.count, failed,
		       buf_said(&names));
	buf_free(&slowest);
	buf_free(&names);
	query_show(latest.count > 0 ? text : "");
}

/* Asks the group, or all members, and replaces their results. If the round
 * fails, *why has the reason, and the earlier results stay. */
static int ask_round(struct options *o, struct request *q, struct buf *why)
{
	struct sheet next = { 0 };
	int status = query_round(o, q, &next);

	if (q->fresh && strcmp(buf_said(&next.notes), REMOTE_TOO_OLD) == 0) {
		q->fresh = false; /* a daemon of 0.5.0 relays the rest */
		sheet_free(&next);
		status = query_round(o, q, &next);
	}
	buf_reset(why);
	if (status != EXIT_DONE) {
		buf_str(why, buf_said(&next.notes));
	} else if ((q->group != NULL && !sheet_keep_settled(&next, &latest)) ||
		   !sheet_keep_missing(&next, q, latest.rows, latest.count)) {
		buf_str(why, err_text(ERR_NOMEM));
		status = EXIT_FAILED;
	} else {
		sheet_free(&latest);
		latest = next;
		return status;
	}
	sheet_free(&next);
	return status;
}

/* Returns how long before the end of --wait the last check begins, so that a
 * slow member list is ready by then. */
static int lead_ms(void)
{
	return latest.list_ms > SLOW_LIST_MS ? latest.list_ms : 0;
}

/* Runs a round that waits for pending members. After the first, the others are
 * left alone. */
static int await_open(struct options *o, struct request *q, bool first,
		      int length_ms, struct buf *why)
{
	struct buf group = { 0 };
	int status = EXIT_DONE;

	sheet_group_open(&latest, &group);
	q->group = first ? NULL : buf_text(&group);
	q->repeat_until_ms = clock_ms() + length_ms;
	if (first || group.len > 0)
		status = ask_round(o, q, why);
	q->group = NULL;
	q->repeat_until_ms = 0;
	buf_free(&group);
	return status;
}

/* Asks all members about all keys, so that no earlier success counts. That may
 * go beyond --wait by the time for one dial. */
static int check_all(struct options *o, struct request *q, struct buf *why)
{
	int64_t least_ms = clock_ms() + o->config.overlay.dial_timeout_ms;

	if (q->deadline_ms < least_ms)
		q->deadline_ms = least_ms;
	return ask_round(o, q, why);
}

/* Returns the length of the next round. That of files is short enough to show
 * their progress, and to notice its end. */
static int round_ms(const struct request *q, int waited_ms, int64_t wait_ms)
{
	int ms = MIN(MAX(waited_ms, REQUEST_ROUND_MS), ROUND_MAX_MS);

	if (!records_have_file(q->stamps))
		return ms;
	if (isatty(STDERR_FILENO))
		return FILES_ROUND_MS;
	return (int)MIN(ms, MAX(wait_ms / 4, FILES_ROUND_MS));
}

/* Starts --wait again if a file has made progress. */
static void note_progress(struct request *q, int64_t wait_ms, int64_t *end_ms)
{
	if (latest.progressed)
		*end_ms = q->deadline_ms = clock_ms() + wait_ms;
	latest.progressed = false;
}

/* Repeats rounds until the verdict is certain or --wait is over, also across a
 * restart of the daemon or the seeds. Returns the status of the last one. */
static int repeat_rounds(struct options *o, struct request *q, struct buf *why)
{
	int64_t begun_ms = clock_ms(), end_ms = q->deadline_ms;
	int64_t wait_ms = o->wait_ms;

	for (int pace = PACE_FIRST_MS;;
	     pace = clock_sooner(2 * pace, ROUND_MAX_MS / 2)) {
		int64_t start_ms = clock_ms();
		int length_ms =
			    round_ms(q, (int)(start_ms - begun_ms), wait_ms),
		    left_ms = clock_left(end_ms - lead_ms()),
		    status = EXIT_DONE;
		bool first = pace == PACE_FIRST_MS, over, fresh;

		if (length_ms < REQUEST_ROUND_MS)
			pace = clock_sooner(pace, length_ms);
		length_ms = clock_sooner(length_ms, left_ms);
		show_progress(q);
		o->wait_ms = clock_left(end_ms) + 1; /* for the daemon */
		if (first || left_ms >= 2 * lead_ms())
			status = await_open(o, q, first, length_ms, why);
		else /* another round would delay the last check */
			poll(NULL, 0, left_ms);
		if (status != EXIT_DONE && latest.count == 0)
			return status;
		/* With no time left to wait, the round was a full check. */
		if (first && status == EXIT_DONE && lead_ms() > length_ms &&
		    ((start_ms + lead_ms() >= end_ms &&
		      !records_have_file(q->stamps)) ||
		     sheet_judge(&latest, q) != SHEET_OPEN))
			return status;
		note_progress(q, wait_ms, &end_ms);
		over = clock_ms() >= end_ms - lead_ms();
		fresh = first && clock_ms() - start_ms <= FRESH_MS;
		if (over ||
		    (status == EXIT_DONE && sheet_is_settled(&latest))) {
			if (over || !fresh)
				status = check_all(o, q, why);
			note_progress(q, wait_ms, &end_ms);
			if (clock_ms() >= end_ms ||
			    (status == EXIT_DONE &&
			     sheet_judge(&latest, q) != SHEET_OPEN))
				return status;
		}
		poll(NULL, 0,
		     clock_sooner(clock_left(start_ms + pace) + YIELD_MS,
				  clock_left(end_ms - lead_ms())));
	}
}

static void summarize(const struct request *q, struct buf *out)
{
	struct tally t = sheet_tally(&latest, q);
	struct bytes rest = q->stamps;
	struct buf verb = { 0 };
	struct record r = { 0 };
	size_t keys = 0;

	while (record_next(&rest, &r))
		keys++;
	if (!q->applied)
		buf_str(&verb, "confirmed");
	else if (keys == 1)
		buf_fmt(&verb, "applied %.*s", (int)r.key.n, r.key.at);
	else if (keys > 1)
		buf_fmt(&verb, "applied %zu keys", keys);
	else
		buf_str(&verb, "passed the check for failed or waiting values");
	tally_text(&t, q, buf_said(&verb), out);
	for (size_t i = 0, named = 0; i < latest.count && t.no_hook > 0; i++)
		if (strcmp(latest.rows[i].word, "no-hook") == 0)
			census_add_member(out, &named, "; no hook on ",
					  &latest.rows[i].member);
	buf_str(out, buf_said(&latest.notes));
	buf_free(&verb);
}

/* Asks about the records with those stamps; without any, about all keys. */
static int ask(struct options *o, struct bytes stamps)
{
	struct request q = { .applied = o->applied,
			     .fresh = o->applied && o->confirm,
			     .stamps = stamps };
	struct buf lines = { 0 }, summary = { 0 };
	int status;

	if (o->confirm && !o->wait_given && records_have_file(stamps))
		o->wait_ms = MAX(o->wait_ms, FILES_WAIT_MS);
	query_describe(o, &q);
	status = o->confirm || o->wait_given ? repeat_rounds(o, &q, &summary)
					     : ask_round(o, &q, &summary);
	if (status == EXIT_DONE) {
		sheet_print(&latest, &latest, &q, isatty(STDOUT_FILENO),
			    &lines);
		summarize(&q, &summary);
		if (sheet_judge(&latest, &q) != SHEET_MET)
			status = EXIT_FAILED;
	}
	if (o->confirm && (o->applied || *o->tags != '\0'))
		buf_str(&summary, query_spread_note(o));
	sheet_free(&latest);
	return query_finish(status, &lines, &summary);
}

int applied_await(struct options *o, struct bytes stamps)
{
	if (stamps.n > 0)
		return ask(o, stamps);
	complain("peer: nothing was written\n");
	return EXIT_FAILED;
}

int command_confirm_writes(struct options *o, struct bytes stamps)
{
	if (records_have_file(stamps))
		return ask(o, stamps);
	return stamps.n > 0
		       ? query_ask(o, &(struct request){ .stamps = stamps })
		       : EXIT_DONE;
}

/* --- without a write --- */

static bool matches_any(const char *pattern, const struct record *v, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (topic_passes(pattern, v[i].key.at, v[i].key.n))
			return true;
	complain("peer: no key matches %s\n", pattern);
	return false;
}

/* Appends the stamps of the local records that match, deletions included. */
static int read_stamps(const struct options *o, struct value_client *c,
		       struct buf *stamps)
{
	struct msg_value_request q = { VALUE_LIST, .keys = text_of(o->topics) };
	struct buf records = { 0 }, sorted = { 0 };
	struct value_result r = value_client_call(c, q, &records);
	size_t n = values_sort(bytes_of(&records), true, &sorted);
	const struct record *v = (const void *)sorted.data;
	size_t live = 0;
	int status;

	for (size_t i = 0; i < n && !sorted.failed; i++) {
		record_add_stamp(stamps, &v[i]);
		live += !v[i].deleted;
	}
	if (sorted.failed || stamps->failed)
		r = value_failure(VALUE_FAILED, "%s", err_text(ERR_NOMEM));
	else if (live > APPLIED_KEYS_MAX)
		r = value_failure(VALUE_REFUSED,
				  "%zu keys match; the limit is 1,000", live);
	if (r.status != VALUE_OK)
		complain("peer: %s\n", r.reason);
	status = value_exit_status(r.status);
	for (int i = 0; i < o->word_count && status == EXIT_DONE; i++)
		if (!matches_any(o->words[i], v, n))
			status = EXIT_FAILED;
	if (r.status == VALUE_OK)
		hint_prefixes(o, o->topics, bytes_of(&records));
	buf_free(&records);
	buf_free(&sorted);
	return status;
}

int applied_ask(struct options *o, struct value_client *c)
{
	struct buf stamps = { 0 };
	int status = o->word_count > 0 ? read_stamps(o, c, &stamps) : EXIT_DONE;

	if (status == EXIT_DONE)
		status = ask(o, bytes_of(&stamps));
	buf_free(&stamps);
	return status;
}
