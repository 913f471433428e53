/* Which receipts need the identity that holds the member's name. */
#include "engine/query/receipt.h"

#include "engine/query/namesakes.h"
#include "io/os/clock.h"
#include "io/transport/holders.h"
#include "test.h"

#define A "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define B "BAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

/* The member is asked about two messages, and has both. A is the holder. */
static const struct row {
	const char *name, *key;
	const char *kinds; /* of its two answers: daemon or pipeline */
	enum outcome outcome;
	const char *machines; /* NULL: --all */
} rows[] = {
	{ "the holder", A, "dd", .outcome = OUTCOME_OK },
	{ "another daemon", B, "dd", .outcome = OUTCOME_REFUSED },
	{ "no proof", "", "dd", .outcome = OUTCOME_REFUSED },
	{ "--machine", B, "dd", OUTCOME_REFUSED, "office" },
	{ "a plain --confirm", B, "dd", OUTCOME_OK, "" },
	{ "a pipeline", "", "pp", .outcome = OUTCOME_OK },
	{ "a pipeline only at first", B, "pd", .outcome = OUTCOME_REFUSED },
};

static struct holders *holders;
static const char *kind;

struct holders *__wrap_keys_holders(const struct keys *k);
struct holders *__wrap_keys_holders(const struct keys *k)
{
	(void)k;
	return holders;
}

enum err __wrap_talk_send(struct talk *t, const struct message *m,
			  int64_t deadline_ms);
enum err __wrap_talk_send(struct talk *t, const struct message *m,
			  int64_t deadline_ms)
{
	(void)t, (void)m, (void)deadline_ms;
	return ERR_OK;
}

enum err __wrap_talk_await(struct talk *t, enum message_type want,
			   struct message *out, int64_t deadline_ms);
enum err __wrap_talk_await(struct talk *t, enum message_type want,
			   struct message *out, int64_t deadline_ms)
{
	(void)t, (void)deadline_ms;
	assert_int_not_equal(*kind, '\0');
	*out = (struct message){ want, .view = { .about = "office",
						 .no_daemon = *kind++ == 'p',
						 .says_through = true,
						 .through = 1 } };
	return ERR_OK;
}

static enum outcome ask(const struct row *row)
{
	const struct range ranges[] = { { { .incarnation = 1 }, 1, 1 },
					{ { .incarnation = 2 }, 1, 1 } };
	struct query_connection k = { .usable = true };
	struct request q = {
		REQUEST_MESSAGES,
		.ranges = ranges,
		.range_count = 2,
		.selection = { "", row->machines != NULL ? row->machines : "" },
		.deadline_ms = clock_ms() + 60000,
		.all = row->machines == NULL,
		.call = &k
	};
	struct caller c = { .request = &q };
	struct member_task t = { .caller = &c,
				 .listed.about = "office",
				 .result.member.about = "office" };
	enum outcome outcome;

	memcpy(k.talk.proven.key, row->key, strlen(row->key) + 1);
	kind = row->kinds;
	receipt_poll_member(&c, NULL, &t.dial_status, 0, &t.result);
	outcome = t.result.outcome;
	result_free(&t.result);
	return outcome;
}

TEST(only_the_holder_confirms_as_the_daemon_of_a_name)
{
	holders = holders_new();
	assert_true(holders_use_first(holders, "office", A));
	EACH_NAMED_ROW (i, rows)
		assert_int_equal(ask(&rows[i]), rows[i].outcome);
	holders_free(holders);
}
