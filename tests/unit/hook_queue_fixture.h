/* A value hook's queue with its table and clock, and `play`, which takes the
 * key "a" through events such as "write 1, 3 times (begin, fail), reload".
 *
 *   write 1, write 2 ...  the key gets this data
 *   delete                the key is deleted
 *   begin                 the run for the key begins; it must be due
 *   succeed, fail         the run ends with this result
 *   fail to start         the run fails, because its command cannot be started
 *   interrupt             the daemon's shutdown ends the run
 *   abandon               the run ends before its command has started
 *   reload                the daemon reloads the same settings
 *   change command        the daemon reloads, with the other of two commands
 *   restart               the daemon is killed, and starts again
 *   rerun                 the operator asks for another run
 *   demand proof          a write with --applied asks whether the hook has run
 *   wait 5 s, wait 30 s   time passes
 *   catch up              from now on, writes are old ones that arrive late
 *   join as new           the machine catches up, and has no complete table yet
 */
#ifndef HOOK_QUEUE_FIXTURE_H
#define HOOK_QUEUE_FIXTURE_H

#include "owners.h"

#include "core/hooks/hook_queue.h"

static struct value_table table;
static struct hook_queue queue;
static struct config_hooks config;
static int64_t now_ms;
static uint64_t version;
static bool catching_up;

static inline struct hook_queue *updated(void)
{
	while (hook_queue_update(&queue, now_ms))
		continue;
	return &queue;
}

static inline void reload(void)
{
	hook_queue_configure(updated(), &config, "web-1", now_ms);
}

/* Keeps the table with its marks, as values.db does. */
static inline void restart(void)
{
	for (uint32_t slot = 0; table_at(&table, slot) != NULL; slot++) {
		struct value *v = table_at(&table, slot);

		v->ran = v->late = v->had_data = false;
	}
	hook_queue_free(&queue);
	queue = (struct hook_queue){ .table = &table };
	reload();
}

static inline int setup(void **state)
{
	(void)state;
	table = (struct value_table){ .complete = true };
	config = (struct config_hooks){ .command[HOOK_VALUE] = "apply" };
	now_ms = 1000000;
	catching_up = false;
	restart();
	hook_queue_end_startup_wait(&queue);
	return 0;
}

static inline int teardown(void **state)
{
	(void)state;
	hook_queue_free(&queue);
	table_free(&table);
	return 0;
}

/* Data of the same size is the same. */
static inline void write_key(const char *key, size_t size)
{
	assert_int_equal(
		merge_record(&table, key, ++version, size, TABLE_UNLIMITED),
		ERR_OK);
	table_find(&table, text_of(key))->late |= catching_up;
	(void)updated();
}

static inline struct key_state state_of(const char *key)
{
	return hook_queue_state(updated(), text_of(key));
}

/* Returns the time until the next run, or -1 if none is planned. */
static inline int64_t wait_ms(void)
{
	int64_t due_ms = hook_queue_due_ms(updated(), now_ms);

	return due_ms == INT64_MAX ? -1 : due_ms > now_ms ? due_ms - now_ms : 0;
}

/* Begins the run that is due, and returns its keys. */
static inline const char *begin(void)
{
	static char keys[64];
	struct buf records = { 0 };
	struct bytes rest;

	*keys = '\0';
	if (wait_ms() == 0)
		hook_queue_begin(&queue, now_ms, &records);
	rest = bytes_of(&records);
	for (struct record r; record_next(&rest, &r);)
		snprintf(keys + strlen(keys), sizeof keys - strlen(keys),
			 "%.*s", (int)r.key.n, r.key.at);
	buf_free(&records);
	return keys;
}

static inline void end(enum run_result result)
{
	hook_queue_end(updated(),
		       &(struct run_end){ result, 3, 4, "oops", false },
		       now_ms);
}

static inline void fail_to_start(void)
{
	struct run_end unstarted = { .result = RUN_FAILED, .unstarted = true };

	hook_queue_end(updated(), &unstarted, now_ms);
}

static inline void rerun(const char *key)
{
	assert_int_equal(hook_queue_rerun(updated(),
					  table_slot(&table, text_of(key)),
					  now_ms),
			 ERR_OK);
}

static inline bool play_event_of_run(const char *event)
{
	if (strcmp(event, "succeed") == 0)
		end(RUN_SUCCEEDED);
	else if (strcmp(event, "fail") == 0)
		end(RUN_FAILED);
	else if (strcmp(event, "fail to start") == 0)
		fail_to_start();
	else if (strcmp(event, "interrupt") == 0)
		end(RUN_INTERRUPTED);
	else if (strcmp(event, "abandon") == 0)
		end(RUN_ABANDONED);
	else if (strcmp(event, "begin") != 0)
		return false;
	else if (strcmp(begin(), "a") != 0)
		fail_msg(
			"expected a run to begin, but none is due for the key");
	return true;
}

static inline bool play_event_of_key(const char *event)
{
	if (strncmp(event, "write ", strlen("write ")) == 0)
		write_key("a", strtoul(event + strlen("write "), NULL, 10));
	else if (strcmp(event, "delete") == 0)
		write_key("a", DELETED);
	else if (strcmp(event, "rerun") == 0)
		rerun("a");
	else if (strcmp(event, "demand proof") == 0)
		(void)hook_queue_rerun_if_unproven(updated(), 0, now_ms);
	else
		return false;
	return true;
}

static inline bool play_event_of_daemon(const char *event)
{
	if (strcmp(event, "reload") == 0) {
		reload();
	} else if (strcmp(event, "change command") == 0) {
		config.command[HOOK_VALUE][0] ^= 1;
		reload();
	} else if (strcmp(event, "restart") == 0) {
		(void)updated();
		restart();
		hook_queue_end_startup_wait(updated());
	} else if (strcmp(event, "wait 5 s") == 0) {
		now_ms += 5000;
	} else if (strcmp(event, "wait 30 s") == 0) {
		now_ms += 30000;
	} else if (strcmp(event, "catch up") == 0) {
		catching_up = true;
	} else if (strcmp(event, "join as new") == 0) {
		catching_up = true;
		table.complete = false;
	} else {
		return false;
	}
	return true;
}

/* Plays the event at the start of the text, and returns the text after it. */
static inline const char *play_event(const char *text)
{
	int length = (int)strcspn(text, ",)");
	char event[32];

	snprintf(event, sizeof event, "%.*s", length, text);
	if (!play_event_of_run(event) && !play_event_of_key(event) &&
	    !play_event_of_daemon(event))
		fail_msg("no event is named '%s'", event);
	(void)updated();
	return text + length;
}

/* Plays the events up to the end of the text, or up to a closing bracket. */
static inline void play(const char *events)
{
	while (*events != '\0' && *events != ')') {
		long times = strtol(events, NULL, 10);

		for (long i = 0; i < times; i++)
			play(strchr(events, '(') + 1);
		events = times > 0 ? strchr(events, ')') + 1
				   : play_event(events);
		events += strspn(events, ", ");
	}
}

#endif
