/* Subscription events as text, separated by spaces. Runs are named as in
 * story.h, but m is the node itself.
 *
 *   a1-4 b2     messages             !a1    a gap that is owed
 *   -a1         skipped              <a1    a gap in the history
 *   +a1 /a1     own, not own         ?a1    a gap of unknown age
 *   >a1-4       expected before later runs; A to H follow a at its address
 *   behind current missed            !a1*   evicted before it was read
 */
#ifndef TRANSCRIPT_H
#define TRANSCRIPT_H

#include "node_fixture.h"

#include "core/sub_event.h"

static const struct notation {
	const char *prefix;
	enum sub_kind kind;
	enum claim claim;
} notations[] = {
	{ "behind", .kind = SUB_BEHIND }, { "current", .kind = SUB_CURRENT },
	{ "missed", .kind = SUB_MISSED }, { "-", .kind = SUB_SKIPPED },
	{ "+", .kind = SUB_OWN },         { "/", .kind = SUB_NOT_OWN },
	{ "!", SUB_GAP, CLAIM_OWED },     { "<", SUB_GAP, CLAIM_HISTORY },
	{ "?", SUB_GAP, CLAIM_UNKNOWN },  { ">", .kind = SUB_EXPECTED },
	{ "", .kind = SUB_MESSAGES },
};

/* Not on the heap, so that it also works while allocations fail. */
static char transcript[2000];

/* Appends the event to the transcript. */
static inline void transcribe(void *ctx, const struct sub_event *e)
{
	const struct notation *n = notations;
	size_t used = strlen(transcript);
	char range[64] = "";

	(void)ctx;
	assert_int_equal(e->batch != NULL, e->kind == SUB_MESSAGES);
	while (n->kind != e->kind ||
	       (e->kind == SUB_GAP && n->claim != e->claim))
		n++;
	if (strlen(n->prefix) <= 1) {
		int run = e->range.run.addr.port - other_run(1).addr.port;
		uint64_t later =
			e->range.run.incarnation - other_run(1).incarnation;

		if (run == 0 && later > 0)
			run = 'A' - 'a' + (int)later - 1;
		snprintf(range, sizeof range, "%c%d-%d",
			 run < 8 ? 'a' + run : 'm', (int)e->range.first,
			 (int)e->range.last);
		if (e->range.first == e->range.last)
			range[strcspn(range, "-")] = '\0';
	}
	snprintf(transcript + used, sizeof transcript - used, "%s%s%s%s",
		 used > 0 ? " " : "", n->prefix, range,
		 e->kind == SUB_GAP && e->evicted ? "*" : "");
}

/* Returns the transcript, which is valid until the next call, and clears it. */
static inline const char *take_transcript(void)
{
	static char taken[sizeof transcript];

	memcpy(taken, transcript, sizeof taken);
	transcript[0] = '\0';
	return taken;
}

/* Clears the transcript first, so that a failure leaves the next test clean. */
#define assert_transcript(text) assert_string_equal(take_transcript(), text)

/* Parses one event and advances *text. The caller releases the batch. */
static inline struct sub_event parse_event(const char **text)
{
	const struct notation *n = notations;
	struct sub_event e;
	char *end;

	while (strncmp(*text, n->prefix, strlen(n->prefix)) != 0)
		n++;
	*text += strlen(n->prefix);
	e = (struct sub_event){ n->kind, n->claim, .period.to_ms = INT64_MIN };
	if (strlen(n->prefix) <= 1) {
		e.range.run = other_run(
			**text < 'a' ? 1 : (unsigned)(**text - 'a' + 1));
		e.range.run.incarnation +=
			**text < 'a' ? (unsigned)(**text - 'A' + 1) : 0;
		e.range.first = e.range.last = strtoull(*text + 1, &end, 10);
		if (*end == '-')
			e.range.last = strtoull(end + 1, &end, 10);
		e.evicted = *end == '*';
		*text = end;
	}
	if (e.kind == SUB_MESSAGES)
		e.batch = batch_of(&e.range.run, e.range.first, e.range.last,
				   "text");
	*text += strspn(*text, "* ");
	return e;
}

#endif
