/* What happens between a node and its neighbors, told as text:
 *
 *	STORY(what_is_announced_is_asked_for, 3,
 *	      "0 sends a1; 2 has a1-4; after 300 ask 2 a2-4")
 *
 * Sentences end with ';'. 0 .. 9 are neighbors; '-' is one whose link is gone;
 * x, y and z are those that the node itself chose, in the order of the story.
 * a1-4 are the messages 1 .. 4 of run a (other_run(1)), me1 is the node's own
 * first.
 *
 * Events                          what the neighbor says or does
 *   0 sends a1-4 b2 [spread] [recovery] [byA] [byB] [together] [known|refused]
 *                                 each is news, or not; signed by a key; those
 *                                 of a range one by one, or in one batch
 *   0 has a1-4     0 lacks a1-4   Have, Not Found
 *   0 holds a1-4 [more]           a Have of its whole store, or a chunk of it
 *   0 asks a1-4                   getData; for nothing: tell me again
 *   0 grafts a     0 prunes a     a run, or: all
 *   0 drops        up 7 [alone]   a link is lost; neighbor number 7 dials,
 *                  [publisher]    which has no other, or wants no history
 *   0 full         0 drained      its outbox
 *   0 trickles     0 answers      a frame is slow; it answers the last ping
 *   rtt 0 80                      how long its answers take
 *   publish        stop           one message of the node; the node leaves
 *   slow           fast           its output stops, and goes on
 *   pass 100       jump 100       milliseconds, with ticks or without
 *   flush 200                     what is new is announced in 200 ms
 *   size 10000                    bytes of each message from now on
 *
 * Checks of what the last event made the node say or do
 *   ask 0 a1-4 [live|old] [too]   getData to 0 and, without "too", nobody else
 *   tell 0 a1-4 [all] [more]      Have, with exactly these ranges
 *   graft 0 a b    prune 0 a b    exactly these runs, or: all
 *   lost a1-4                     given up, exactly these
 *   sent 01 [plain|spread|recovery]  to whom messages went, and flagged how
 *   eager a 01                    to whom a run goes
 *   owes 0 6                      is asked for that many messages
 *   no ask         no tell 1      nothing of that kind, or not to 1
 *   silence                       no effect, except for the log
 *   after 300 ask 0 a1-4          not one of that kind for 299 ms, then this
 *   by 300 ask 0 a1-4             the next of that kind, in at most 300 ms
 *   quiet 300 ask                 not one of that kind for 300 ms
 *   count lost 3                  see story_count
 */
#ifndef STORY_H
#define STORY_H

#include "node_fixture.h"

#define STORY_WORDS 24

struct story {
	struct fixture *f;
	char *words[STORY_WORDS + 1];     /* terminated by NULL */
	struct range ranges[STORY_WORDS]; /* those of them that are ranges */
	size_t range_count;
	uint8_t chosen[3]; /* x, y, z */
};

static char story_sentence[200]; /* the current one */
static size_t story_bytes;       /* of a message */

/* After a test: prints the sentence at which a story failed. */
static inline int story_end(void **state)
{
	(void)state;
	if (story_sentence[0] != '\0')
		print_error("the story broke off at: %s\n", story_sentence);
	story_sentence[0] = '\0';
	story_bytes = 0;
	return 0;
}

#undef TEST
#define TEST(name) TEST_WITH(name, NULL, story_end)

/* --- words ---------------------------------------------------------------- */

static inline bool story_is(const struct story *s, unsigned i, const char *word)
{
	return s->words[i] != NULL && strcmp(s->words[i], word) == 0;
}

static inline bool story_says(const struct story *s, const char *word)
{
	unsigned i = 0;

	while (s->words[i] != NULL && !story_is(s, i, word))
		i++;
	return s->words[i] != NULL;
}

static inline int64_t story_number(const struct story *s, unsigned i)
{
	char *end;
	int64_t n;

	assert_non_null(s->words[i]);
	n = strtoll(s->words[i], &end, 10);
	assert_ptr_not_equal(end, s->words[i]);
	assert_int_equal(*end, '\0');
	return n;
}

/* `among`: x, y and z may be one of these, when they are not known yet. */
static inline uint8_t story_link(struct story *s, char c, link_set among)
{
	uint8_t *chosen = &s->chosen[(unsigned)(c - 'x') % 3];

	if (c == '-')
		return LINK_NONE;
	if (c >= '0' && c <= '9')
		return (uint8_t)(c - '0');
	assert_in_range(c, 'x', 'z');
	for (uint8_t i = 0; i < LINK_SLOTS && *chosen == LINK_NONE; i++)
		if ((among & link_bit(i)) != 0 && s->chosen[0] != i &&
		    s->chosen[1] != i && s->chosen[2] != i)
			*chosen = i;
	assert_int_not_equal(*chosen, LINK_NONE);
	return *chosen;
}

static inline link_set story_links(struct story *s, unsigned i, link_set among)
{
	link_set set = 0;

	assert_non_null(s->words[i]);
	for (const char *c = s->words[i]; *c != '\0' && *c != 'n'; c++)
		set = (link_set)(set | link_bit(story_link(s, *c, among)));
	return set;
}

/* Parses a range, or a run without seqs. Returns false for any other word. */
static inline bool story_range(const struct story *s, char *word,
			       struct range *r)
{
	bool mine = strncmp(word, "me", 2) == 0;

	if (!mine && (*word < 'a' || *word > 'h'))
		return false;
	r->run = mine ? *node_self(s->f->node)
		      : other_run((unsigned)(*word - 'a' + 1));
	word += mine ? 2 : 1;
	r->first = r->last = strtoull(word, &word, 10);
	if (*word == '-')
		r->last = strtoull(word + 1, &word, 10);
	return *word == '\0';
}

/* Returns the message type of the sentence, in either direction. MSG_TYPES
 * stands for a loss, which is an effect of its own. */
static inline enum message_type story_type(const struct story *s, unsigned i)
{
	static const struct {
		const char *node, *neighbor;
		enum message_type type;
	} types[] = { { "ask", "asks", MSG_GET_DATA },
		      { "tell", "has", MSG_HAVE },
		      { "tell", "holds", MSG_HAVE },
		      { "none", "lacks", MSG_NOT_FOUND },
		      { "graft", "grafts", MSG_GRAFT },
		      { "prune", "prunes", MSG_PRUNE },
		      { "lost", "none", MSG_TYPES } };

	for (size_t k = 0; k < COUNT_OF(types); k++)
		if (story_is(s, i, types[k].node) ||
		    story_is(s, i, types[k].neighbor))
			return types[k].type;
	fail_msg("what is \"%s\"?", s->words[i]);
	return MSG_TYPES;
}

/* --- events --------------------------------------------------------------- */

static inline char *story_text(void)
{
	char *text = calloc(1, story_bytes + 1);

	assert_non_null(text);
	return memset(text, 'x', story_bytes);
}

static inline uint64_t story_delivered(const struct story *s)
{
	const struct effect *e;
	uint64_t n = 0;

	for (size_t i = 0; (e = effect_at(s->f, EF_DELIVER, i)) != NULL; i++)
		n += slice_count(&e->deliver);
	return n;
}

static inline void story_send(struct story *s, uint8_t link, struct batch *b)
{
	uint8_t flags = (story_says(s, "spread") ? FRAME_SPREAD : 0) |
			(story_says(s, "recovery") ? FRAME_RECOVERY : 0);
	bool old = story_says(s, "known") || story_says(s, "refused");

	if (story_says(s, "byA"))
		memcpy(b->key, KEY_A, SIGN_KEY_TEXT);
	if (story_says(s, "byB"))
		memcpy(b->key, KEY_B, SIGN_KEY_TEXT);
	hear_slice(s->f, link, batch_all(b), flags, 0);
	assert_int_equal(story_delivered(s), old ? 0 : b->n);
	batch_release(b);
}

static inline void story_sends(struct story *s, uint8_t link)
{
	char *text = story_text();

	for (size_t i = 0; i < s->range_count; i++) {
		const struct range *r = &s->ranges[i];
		uint64_t more =
			story_says(s, "together") ? r->last - r->first : 0;

		for (uint64_t seq = r->first; seq <= r->last; seq += more + 1)
			story_send(s, link,
				   batch_of(&r->run, seq, seq + more, text));
	}
	free(text);
}

static inline void story_hear(struct story *s, uint8_t link)
{
	struct message m = { .type = story_type(s, 1) };
	struct range_list list = { s->ranges, s->range_count };
	struct identity runs[STORY_WORDS];

	for (size_t i = 0; i < s->range_count; i++)
		runs[i] = s->ranges[i].run;
	if (m.type == MSG_HAVE) {
		m.have.ranges = list;
		m.have.all = story_is(s, 1, "holds");
		m.have.more = story_says(s, "more");
	} else if (m.type == MSG_GET_DATA) {
		m.get_data.ranges = list;
	} else if (m.type == MSG_NOT_FOUND) {
		m.not_found.ranges = list;
	} else {
		m.graft.runs = (struct run_list){ runs, s->range_count };
		m.graft.all = story_says(s, "all");
	}
	hear(s->f, link, &m);
}

static inline void story_neighbor(struct story *s)
{
	uint8_t link = story_link(s, s->words[0][0], 0);

	if (story_is(s, 1, "sends"))
		story_sends(s, link);
	else if (story_is(s, 1, "drops"))
		link_down(s->f, link, DOWN_RESET);
	else if (story_is(s, 1, "full"))
		link_event(s->f, link, EV_FULL);
	else if (story_is(s, 1, "trickles"))
		link_event(s->f, link, EV_TRICKLE);
	else if (story_is(s, 1, "answers"))
		hear(s->f, link,
		     &(struct message){
			     .type = MSG_LIVELINESS_REPLY,
			     .liveliness_reply.nonce =
				     s->f->node->n.links[link].ping_nonce });
	else if (story_is(s, 1, "drained"))
		link_event(s->f, link, EV_DRAINED);
	else
		story_hear(s, link);
}

static inline void story_publish(struct story *s)
{
	char *text = story_text();
	struct letter l = publish(s->f, text);

	letter_free(&l);
	free(text);
}

static inline void story_up(struct story *s)
{
	struct msg_peer_request m = {
		.id = number_id((unsigned)story_number(s, 1)),
		.neighbors = story_says(s, "alone") ? 0 : 8,
		.says_history = story_says(s, "publisher"),
		LINK_OFFERS
	};

	assert_int_not_equal(request_as(s->f, &m), LINK_NONE);
}

/* Runs an event at the node itself. Returns false for any other sentence. */
static inline bool story_node(struct story *s)
{
	struct fixture *f = s->f;

	if (story_is(s, 0, "publish"))
		story_publish(s);
	else if (story_is(s, 0, "slow") || story_is(s, 0, "fast"))
		output_slow(f, story_is(s, 0, "slow"));
	else if (story_is(s, 0, "stop"))
		step_kind(f, EV_STOP);
	else if (story_is(s, 0, "up"))
		story_up(s);
	else if (story_is(s, 0, "rtt"))
		f->node->n.links[story_number(s, 1)].info.rtt_ms =
			story_number(s, 2);
	else if (story_is(s, 0, "pass")) /* nobody says Bye */
		(void)wait_said(f, MSG_BYE, story_number(s, 1));
	else if (story_is(s, 0, "jump"))
		f->now += story_number(s, 1);
	else if (story_is(s, 0, "flush"))
		f->node->g.flush_ms = f->now + story_number(s, 1);
	else if (story_is(s, 0, "size"))
		story_bytes = (size_t)story_number(s, 1);
	else
		return false;
	return true;
}

/* --- checks --------------------------------------------------------------- */

/* Checks for exactly these ranges, in any order. */
static inline void story_compare(const struct story *s, const struct range *got,
				 size_t n)
{
	assert_int_equal(n, s->range_count);
	for (size_t i = 0; i < n; i++) {
		const struct range *r = &s->ranges[i];
		size_t k = 0;

		while (k < n && !(identity_equal(&got[k].run, &r->run) &&
				  got[k].first == r->first))
			k++;
		assert_compare(k, <, n);
		assert_int_equal(got[k].last, r->last);
	}
}

static inline void story_check_lost(const struct story *s)
{
	struct range got[STORY_WORDS];
	size_t n = effect_count(s->f, EF_LOST);

	assert_compare(n, <=, COUNT_OF(got));
	for (size_t i = 0; i < n; i++)
		got[i] = effect_at(s->f, EF_LOST, i)->lost;
	story_compare(s, got, n);
}

static inline void story_check_runs(const struct story *s,
				    const struct msg_graft *m)
{
	struct range got[STORY_WORDS] = { 0 };

	assert_int_equal(m->all, story_says(s, "all"));
	assert_compare(m->runs.n, <=, COUNT_OF(got));
	for (size_t i = 0; i < m->runs.n; i++)
		got[i].run = m->runs.v[i];
	story_compare(s, got, m->runs.n);
}

/* Returns the links to which the last step sent such a message. */
static inline link_set story_told(const struct story *s, enum message_type type)
{
	link_set to = 0;

	for (uint8_t i = 0; i < LINK_SLOTS; i++)
		if (said_count(s->f, i, type) > 0)
			to = (link_set)(to | link_bit(i));
	return to;
}

/* Returns the one message of that type to the link. The Have with ages that
 * precedes the announcement of a store does not count. */
static inline const struct message *
story_message(const struct story *s, uint8_t link, enum message_type type)
{
	size_t n = said_count(s->f, link, type);
	size_t ages = type == MSG_HAVE && n == 2 &&
		      said_to(s->f, link, type, 0)->have.all &&
		      said_to(s->f, link, type, 0)->have.ages.n > 0;

	assert_int_equal(n, ages + 1);
	return said_to(s->f, link, type, ages);
}

static inline void story_check_said(struct story *s, enum message_type type)
{
	link_set to = story_told(s, type);
	const struct message *m;
	uint8_t link;

	assert_int_not_equal(to, 0);
	if (s->words[1] == NULL)
		return;
	link = story_link(s, s->words[1][0], to);
	m = story_message(s, link, type);
	if (type == MSG_GRAFT || type == MSG_PRUNE) {
		story_check_runs(s, &m->graft);
	} else if (type == MSG_HAVE) {
		assert_int_equal(m->have.all, story_says(s, "all"));
		assert_int_equal(m->have.more, story_says(s, "more"));
		story_compare(s, m->have.ranges.v, m->have.ranges.n);
	} else {
		assert_true(story_says(s, "too") || to == link_bit(link));
		assert_false(story_says(s, m->get_data.graft ? "old" : "live"));
		story_compare(s, m->get_data.ranges.v, m->get_data.ranges.n);
	}
}

static inline void story_check_none(struct story *s)
{
	enum message_type type = story_type(s, 1);
	link_set to =
		s->words[2] != NULL ? story_links(s, 2, 0) : (link_set)~0u;

	assert_int_equal(story_told(s, type) & to, 0);
	assert_true(type != MSG_TYPES || effect_at(s->f, EF_LOST, 0) == NULL);
}

static inline void story_check_sent(struct story *s)
{
	const struct effect *e;

	assert_int_equal(sent_to(s->f), story_links(s, 1, sent_to(s->f)));
	for (size_t i = 0; (e = effect_at(s->f, EF_SEND, i)) != NULL; i++) {
		uint8_t flags = e->send.flags;

		assert_true(!story_says(s, "plain") || flags == 0);
		assert_true(!story_says(s, "spread") || flags == FRAME_SPREAD);
		assert_true(!story_says(s, "recovery") ||
			    flags == FRAME_RECOVERY);
	}
}

static inline void story_check_eager(struct story *s)
{
	const struct origin *r =
		origins_find(&s->f->node->g.origins, &s->ranges[0].run);

	assert_non_null(r);
	assert_int_equal(r->eager, story_links(s, 2, 0));
}

static inline void story_count(const struct story *s)
{
	const struct node_stats st = stats(s->f);
	const struct gossip *g = &s->f->node->g;
	const struct {
		const char *what;
		uint64_t n;
	} counts[] = {
		{ "effects", s->f->fx.n },
		{ "wants", g->wants.n },
		{ "records", origins_count(&g->origins) },
		{ "held", st.store_messages },
		{ "delivered", st.delivered },
		{ "forwarded", st.forwarded },
		{ "lost", st.lost },
		{ "rejected", st.rejected },
		{ "duplicates", st.duplicates },
		{ "conflicts", st.conflicts },
		{ "impostors", st.impostors },
		{ "recovered", st.recovered },
		{ "asks", st.getdata_sent },
		{ "tells", st.have_sent },
		{ "grafts", st.grafts },
		{ "prunes", st.prunes },
	};
	size_t i = 0;

	while (i < COUNT_OF(counts) && !story_is(s, 1, counts[i].what))
		i++;
	assert_compare(i, <, COUNT_OF(counts));
	assert_int_equal(counts[i].n, story_number(s, 2));
}

static inline bool story_comes(struct story *s, int64_t ms)
{
	enum message_type type = story_type(s, 2);

	return type == MSG_TYPES ? tick_heard_until(s->f, EF_LOST, ms)
				 : wait_said(s->f, type, ms);
}

/* With "after", "by" and "quiet" time passes before the check; false if there
 * is nothing left to check. */
static inline bool story_wait(struct story *s)
{
	int64_t ms;

	if (!story_is(s, 0, "after") && !story_is(s, 0, "by") &&
	    !story_is(s, 0, "quiet"))
		return true;
	ms = story_number(s, 1);
	if (!story_is(s, 0, "by"))
		assert_false(story_comes(s, ms - story_is(s, 0, "after")));
	if (story_is(s, 0, "quiet"))
		return false;
	assert_true(story_comes(s, story_is(s, 0, "by") ? ms : 1));
	memmove(s->words, s->words + 2, sizeof s->words - 2 * sizeof(char *));
	return true;
}

static inline void story_check_owed(struct story *s)
{
	assert_non_null(s->words[1]);
	assert_int_equal(
		s->f->node->g.links[story_link(s, *s->words[1], 0)].asked,
		story_number(s, 2));
}

static inline void story_check(struct story *s)
{
	if (story_is(s, 0, "silence"))
		assert_int_equal(s->f->fx.n, effect_count(s->f, EF_DUPLICATE));
	else if (story_is(s, 0, "no"))
		story_check_none(s);
	else if (story_is(s, 0, "sent"))
		story_check_sent(s);
	else if (story_is(s, 0, "owes"))
		story_check_owed(s);
	else if (story_is(s, 0, "eager"))
		story_check_eager(s);
	else if (story_is(s, 0, "count"))
		story_count(s);
	else if (story_is(s, 0, "lost"))
		story_check_lost(s);
	else
		story_check_said(s, story_type(s, 0));
}

/* --- telling -------------------------------------------------------------- */

static inline void story_tell(struct story *s, const char *sentence, size_t n)
{
	char copy[sizeof story_sentence], *rest = copy;
	unsigned count = 0;

	assert_compare(n, <, sizeof copy);
	memcpy(copy, sentence, n);
	copy[n] = '\0';
	memcpy(story_sentence, copy, n + 1);
	memset(s->words, 0, sizeof s->words);
	s->range_count = 0;
	while ((s->words[count] = strtok_r(rest, " ", &rest)) != NULL) {
		s->range_count += story_range(s, s->words[count],
					      &s->ranges[s->range_count]);
		assert_compare(++count, <, STORY_WORDS);
	}
	if (count == 0)
		return;
	if (s->words[0][1] == '\0')
		story_neighbor(s);
	else if (!story_node(s) && story_wait(s))
		story_check(s);
}

/* Runs a story, or a part of one; the text is a format as for printf. */
__attribute__((format(printf, 2, 3))) static inline void
play(struct fixture *f, const char *format, ...)
{
	struct story s = { .f = f,
			   .chosen = { LINK_NONE, LINK_NONE, LINK_NONE } };
	char text[2000];
	va_list args;
	size_t n;

	va_start(args, format);
	n = (size_t)vsnprintf(text, sizeof text, format, args);
	va_end(args);
	assert_compare(n, <, sizeof text);
	for (const char *at = text; *at != '\0'; at += n + (at[n] == ';')) {
		n = strcspn(at, ";");
		story_tell(&s, at, n);
	}
	story_sentence[0] = '\0';
}

static inline void play_all(struct fixture *f, const char *text)
{
	play(f, "%s", text);
	fixture_free(f);
}

#define STORY(name, links, text)                           \
	TEST(name)                                         \
	{                                                  \
		play_all(fixture_with_links(links), text); \
	}                                                  \
	_Static_assert(1, "takes a semicolon")

#endif
