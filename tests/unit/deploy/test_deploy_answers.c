/* The courier's side of a question. This file stands in for the daemon and for
 * the root process. */
#include "deploy/client/answers.c" /* NOLINT(bugprone-suspicious-include) */

#include "test.h"

#define LANE "asker." LANE_RUN "0"
#define COMMAND \
	"seedpeer-question 1 run 7 99\na %s 1000\n\ntrue\n" SIGNATURE_BEGIN
#define OUTPUT "ok 0 5\ndone\n"

static bool daemon_is_down;
static char published[64];

int seedpeer_put(seedpeer *p, const char *key, const void *data, size_t size)
{
	(void)p;
	(void)key;
	if (daemon_is_down)
		return -ENOTCONN;
	FORMAT(published, "%.*s", (int)size, (const char *)data);
	return 0;
}

int seedpeer_delete(seedpeer *p, const char *key)
{
	(void)p;
	(void)key;
	return 0;
}

bool network_ok(int result)
{
	return result >= 0;
}

struct key key_of_question(const char *lane)
{
	(void)lane;
	return (struct key){ KEY_QUESTION LANE };
}

struct key key_of_answer(const char *lane, const char *machine)
{
	(void)lane;
	(void)machine;
	return (struct key){ KEY_ANSWER LANE ".a" };
}

const char *listing_find(const struct listing *l, const char *key)
{
	return strcmp(l->at->key, key) == 0 ? l->at->text : NULL;
}

/* Answers at once, and counts the questions. */
static int ask(void *count, const char *text)
{
	int ends[2];

	(void)text;
	++*(int *)count;
	assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends), 0);
	assert_int_equal(write(ends[0], OUTPUT, strlen(OUTPUT)),
			 strlen(OUTPUT));
	close(ends[0]);
	return ends[1];
}

/* Asking again would only find the ticket spent. */
TEST(the_answer_to_a_command_is_kept_until_the_daemon_takes_it)
{
	char key[] = KEY_QUESTION LANE, text[256];
	const struct listing values = { &(struct listed){ key, text }, 1 };
	int asked = 0;
	struct answers a = { ask, .ctx = &asked };

	FORMAT(text, COMMAND, hash_text((struct hash){ 0 }).s);
	daemon_is_down = true;
	assert_false(answers_work(&a, NULL, &values, "a", false));
	daemon_is_down = false;
	assert_true(answers_work(&a, NULL, &values, "a", false));
	assert_int_equal(asked, 1);
	assert_string_equal(published, "7 " OUTPUT);
	assert_int_equal(a.count, 0);
}
