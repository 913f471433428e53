/* The value hook's queue and the states of its keys (R27). */
#include "owners.h"

#include "core/hooks/hook_queue.h"

#include <stdio.h>

static struct value_table table;
static struct hook_queue queue;
static struct config_hooks config;
static int64_t now_ms;
static uint64_t version;
static bool catching_up;

static struct hook_queue *updated(void)
{
	while (hook_queue_update(&queue, now_ms))
		continue;
	return &queue;
}

static void reload(void)
{
	hook_queue_configure(updated(), &config, "web-1", now_ms);
}

/* Keeps the table with its marks, as values.db does. */
static void restart(void)
{
	for (uint32_t slot = 0; table_at(&table, slot) != NULL; slot++) {
		struct value *v = table_at(&table, slot);

		v->ran = v->late = v->had_data = false;
	}
	hook_queue_free(&queue);
	queue = (struct hook_queue){ .table = &table };
	reload();
}

static int setup(void **state)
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

static int teardown(void **state)
{
	(void)state;
	hook_queue_free(&queue);
	table_free(&table);
	return 0;
}

#define QUEUE_TEST(name) TEST_WITH(name, setup, teardown)

/* Data of the same size is the same. */
static void write_key(const char *key, size_t size)
{
	assert_int_equal(
		merge_record(&table, key, ++version, size, TABLE_UNLIMITED),
		ERR_OK);
	table_find(&table, text_of(key))->late |= catching_up;
	(void)updated();
}

static struct key_state state_of(const char *key)
{
	return hook_queue_state(updated(), text_of(key));
}

static int64_t wait_ms(void)
{
	int64_t due_ms = hook_queue_due_ms(updated(), now_ms);

	return due_ms == INT64_MAX ? -1 : due_ms > now_ms ? due_ms - now_ms : 0;
}

/* Begins the run that is due, and returns its keys. */
static const char *begin(void)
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

static void end(enum run_result result)
{
	hook_queue_end(updated(), &(struct run_end){ result, 3, 4, "oops" },
		       now_ms);
}

static void run(const char *keys, enum run_result result)
{
	assert_string_equal(begin(), keys);
	end(result);
}

static void rerun(const char *key)
{
	assert_int_equal(hook_queue_rerun(updated(),
					  table_slot(&table, text_of(key)),
					  now_ms),
			 ERR_OK);
}

/* Events for the key "a": a digit writes that data, and `x` deletes it; `b`
 * begins a run, `s` and `f` end it with success or failure, and `i` interrupts
 * it; `l` reloads, `c` does so with another command, `r` is rerun, and `k`
 * kills and starts the daemon. `a` abandons a run, `w` waits 5 s and `W` 30 s.
 * After `u` the machine is catching up, and after `n` it is new, too. `d` is
 * the question of a write with --applied. */
static void play(const char *events)
{
	for (const char *e = events; *e != '\0'; e++) {
		if (*e == 'x' || (*e >= '0' && *e <= '9'))
			write_key("a",
				  *e == 'x' ? DELETED : (size_t)(*e - '0'));
		if (*e == 'b')
			assert_string_equal(begin(), "a");
		if (strchr("sfia", *e) != NULL)
			end(*e == 's'   ? RUN_SUCCEEDED
			    : *e == 'f' ? RUN_FAILED
			    : *e == 'i' ? RUN_INTERRUPTED
					: RUN_ABANDONED);
		config.command[HOOK_VALUE][0] ^= *e == 'c';
		if (*e == 'l' || *e == 'c')
			reload();
		if (*e == 'r')
			rerun("a");
		if (*e == 'd')
			(void)hook_queue_rerun_if_unproven(updated(), 0,
							   now_ms);
		now_ms += *e == 'w' ? 5000 : 0;
		catching_up |= *e == 'u' || *e == 'n';
		table.complete &= *e != 'n';
		now_ms += *e == 'W' ? 30000 : 0;
		(void)updated();
		if (*e == 'k') {
			restart();
			hook_queue_end_startup_wait(updated());
		}
	}
}

TEST(a_key_is_applied_only_if_its_last_run_has_succeeded_for_its_data)
{
	static const struct row {
		enum apply_state state;
		size_t failed;
		bool due;
		const char *histories;
	} rows[] = {
		{ APPLY_APPLIED, 0, false,
		  "1bs 1bs1 1bs21 1b1s 1bls 1bsk 1bsxbs 1bsxbsc 1bsrbs "
		  "1bf2bs" },
		{ APPLY_RUNNING, 0, false, "1b" },
		{ APPLY_WAITING, 0, true,
		  "1 1bi 1bs2b1s 1bs2bk1 1bfk 1bsx 1bsc 1bcs 1bsck 1bscbsc "
		  "1bsr 1brs 1bsrk 1bf2b3s" },
		{ APPLY_WAITING, 0, false, "1bs2b1" },
		/* A failure counts until a success. */
		{ APPLY_FAILED, 1, false, "1bf 1blfbf 1bsxbf" },
		{ APPLY_FAILED, 1, true, "1b1f 1bf1 1bfl 1blf 1bfr 1bsxbfc" },
		{ APPLY_WAITING, 1, true, "1b2f 1bs2bf1 1bfx 1brf" },
		{ APPLY_RUNNING, 1, false, "1b2fb" },
		/* Deletions run unless it is known that they need not. */
		{ APPLY_APPLIED, 0, false,
		  "x 1x 1xd xk xl nx nxk nxl 1bsxbsx 1bsxbsk "
		  "xx xkxd 1xkxd 1bsxbskxd 1bsxbskxkxxd" },
		{ APPLY_WAITING, 0, true,
		  "xr u1x ux uxk nxx nxkx 1bsxbskux 1bsxbs1kx" },
		/* A mark that may be from a backup proves no write. */
		{ APPLY_APPLIED, 0, false, "1bsk1d 1bsku1 1bsu1d u1bsd xd" },
		{ APPLY_WAITING, 0, true, "1bsku1d 1bsku21d nxd nxkd" },
		/* A hook that reloads its daemon comes to rest. */
		{ APPLY_FAILED, 1, false,
		  "1blfblfblfblf 1bflbflbflbfl 1bwlfbwlfbwlfbwlf" },
		{ APPLY_FAILED, 1, true,
		  "1bflbflbflbflwl 1bflbflbflbfw1bfl 1bfllllbfl "
		  "1bflbflbflbflr" },
		{ APPLY_WAITING, 1, true, "1bflbflbflbfc" },
		/* So does one that restarts it. */
		{ APPLY_FAILED, 1, false,
		  "1bkbkbk 1bikbikbik 1bfwkbfwkbfwk 1bflbfkbflbfkbflbfk "
		  "1bkbkbkwlk 1bsxbkbkbk "
		  "1bk1bk1bk" },
		{ APPLY_FAILED, 1, true, "1bkbkbk1 1bkbkbkr" },
		{ APPLY_WAITING, 1, true, "1bkbkbk2 1bkbkbkc" },
		{ APPLY_WAITING, 0, true,
		  "1bkbk 1bkbk2bk 1bkbkbak 1bfWkbfWkbfWk 1bflbflbfk "
		  "1bkbkbkrbkbk" },
	};
	char events[32];

	for (const struct row *r = rows; r < rows + COUNT_OF(rows); r++)
		for (int at = 0, n;
		     sscanf(r->histories + at, "%31s%n", events, &n) == 1;
		     at += n) {
			(void)setup(NULL);
			play(events);
			if (state_of("a").state != r->state ||
			    queue.failed != r->failed ||
			    wait_ms() != (r->due ? 0 : -1))
				fail_msg("%s: state %d", events,
					 state_of("a").state);
			assert_int_equal(queue.tasks,
					 r->state != APPLY_APPLIED);
			if (r->state == APPLY_FAILED)
				assert_int_equal(state_of("a").retries, r->due);
			(void)teardown(NULL);
		}
}

/* The numbers follow from docs/formats.md, for one zero byte and "apply". */
QUEUE_TEST(marks_keep_their_stored_form)
{
	play("1b");
	assert_int_equal(table_at(&table, 0)->handled, 0x106fb1d50d3a83f9);
	play("s");
	assert_int_equal(table_at(&table, 0)->handled, 0x6fb1d50d3a83f9);
	play("xbfW");
	assert_int_equal(table_at(&table, 0)->handled, 1);
	play("lbs");
	assert_int_equal(table_at(&table, 0)->handled, 0x800000000000000);
}

QUEUE_TEST(a_busy_key_starves_no_retry)
{
	int retries = 0;

	config.value_retry_ms = 1000;
	reload();
	play("1bf");
	write_key("b", 0);
	for (size_t i = 1; i <= 12; i++) {
		bool retry = strcmp(begin(), "a") == 0;

		retries += retry;
		write_key("b", i);
		now_ms += 2000;
		end(retry ? RUN_FAILED : RUN_SUCCEEDED);
	}
	assert_in_range(retries, 3, 6);
	assert_int_equal(state_of("a").failed_ms, now_ms - 24000);
}

QUEUE_TEST(two_keys_do_not_reload_each_other_for_ever)
{
	write_key("a", 1);
	write_key("b", 1);
	for (int runs = 0; *begin() != '\0'; runs++) {
		assert_true(runs < 12);
		play("wlf");
	}
	assert_int_equal(queue.failed, 2);
}

QUEUE_TEST(a_mark_without_a_command_passes_to_the_current_one)
{
	struct hash hash = hash_of("", 1);
	uint64_t mark = 0;

	for (size_t i = 0; i < 7; i++)
		mark = mark << 8 | hash.b[i];
	write_key("a", 1);
	table_at(&table, 0)->handled = 2 + mark;
	play("k");
	assert_int_equal(state_of("a").state, APPLY_APPLIED);
	assert_int_equal(queue.marked.len, sizeof(uint32_t));
	play("c");
	assert_int_equal(state_of("a").state, APPLY_WAITING);
}

QUEUE_TEST(after_lost_marks_deletions_run_until_the_table_is_current)
{
	write_key("a", DELETED);
	table.complete = false;
	queue.marks_lost = true;
	queue.position = 0;
	run("a", RUN_SUCCEEDED);
	table.complete = true;
	write_key("b", DELETED);
	run("b", RUN_SUCCEEDED);
	write_key("c", DELETED);
	assert_int_equal(queue.tasks, 0);
}

QUEUE_TEST(a_reload_drops_and_adds_keys)
{
	strcpy(config.value_keys, "a");
	reload();
	write_key("b", 1);
	write_key("$a", 1);
	play("1bf");
	assert_int_equal(state_of("b").state, APPLY_NO_HOOK);
	strcpy(config.value_keys, "b");
	reload();
	assert_int_equal(state_of("a").state, APPLY_NO_HOOK);
	assert_int_equal(hook_queue_rerun(&queue, 2, now_ms), ERR_NOT_FOUND);
	assert_true(queue.failed == 0 && queue.tasks == 1);
	*config.command[HOOK_VALUE] = '\0';
	reload();
	assert_int_equal(hook_queue_summary(updated()).state, APPLY_NO_HOOK);
	assert_int_equal(queue.tasks, 0);
}

QUEUE_TEST(after_a_start_only_local_writes_run_and_then_all_without_a_spread)
{
	write_key("a", 1);
	write_key("b", 1);
	table_at(&table, 1)->local = true;
	restart();
	rerun("a");
	run("b", RUN_SUCCEEDED);
	assert_int_equal(wait_ms(), -1);
	config.value_spread_ms = 3600000;
	reload();
	write_key("c", 1);
	hook_queue_end_startup_wait(&queue);
	run("a", RUN_SUCCEEDED);
	run("c", RUN_SUCCEEDED);
}

QUEUE_TEST(nothing_counts_as_all_applied_while_keys_may_be_missing)
{
	assert_int_equal(hook_queue_summary(updated()).state, APPLY_APPLIED);
	table.complete = false;
	assert_int_equal(hook_queue_summary(updated()).state, APPLY_WAITING);
	table.complete = true;
	restart();
	assert_int_equal(hook_queue_summary(updated()).state, APPLY_WAITING);
}

QUEUE_TEST(each_name_has_its_share_which_further_writes_do_not_prolong)
{
	int64_t share_ms;

	config.value_spread_ms = 60000;
	reload();
	write_key("a", 1);
	share_ms = wait_ms();
	assert_in_range(share_ms, 2, 60000);
	now_ms += share_ms - 1;
	write_key("a", 2);
	write_key("b", 1);
	assert_int_equal(wait_ms(), 1);
	rerun("b");
	run("b", RUN_SUCCEEDED);
	hook_queue_configure(&queue, &config, "web-2", now_ms);
	assert_int_not_equal(wait_ms(), 1);
}

QUEUE_TEST(retries_double_their_pause_and_leave_the_key_failed)
{
	static const int64_t pauses_ms[] = { 1000, 2000, 4000, 5000, 5000 };

	config.value_retry_ms = 5000;
	reload();
	play("1bf");
	for (size_t i = 0; i < sizeof pauses_ms / sizeof *pauses_ms; i++) {
		assert_int_equal(wait_ms(), pauses_ms[i]);
		now_ms += pauses_ms[i];
		play("b");
		now_ms += 30000;
		assert_int_equal(state_of("a").state, APPLY_FAILED);
		end(RUN_FAILED);
	}
	play("2bf");
	assert_int_equal(wait_ms(), 1000);
}

QUEUE_TEST(new_values_go_before_retries_and_one_timer_serves_all)
{
	config.value_retry_ms = 60000;
	reload();
	for (char key[] = "a"; *key <= 'c'; ++*key) {
		write_key(key, 1);
		run(key, RUN_FAILED);
	}
	now_ms += 1000;
	run("a", RUN_FAILED);
	write_key("n", 1);
	run("n", RUN_SUCCEEDED);
	run("b", RUN_FAILED);
	run("c", RUN_SUCCEEDED);
	assert_int_equal(wait_ms(), 2000);
}

QUEUE_TEST(a_batch_waits_for_a_pause_and_fails_as_a_whole)
{
	config.value_batch = true;
	reload();
	write_key("a", 1);
	now_ms += 199;
	write_key("b", 1);
	assert_int_equal(wait_ms(), 200);
	now_ms += 200;
	run("ab", RUN_FAILED);
	assert_int_equal(queue.failed, 2);
	for (size_t i = 1; i <= 50; i++, now_ms += 100) {
		write_key("c", i);
		assert_true(wait_ms() > 0);
	}
	write_key("c", 0);
	run("cab", RUN_SUCCEEDED);
	assert_int_equal(queue.tasks, 0);
}

QUEUE_TEST(every_failure_has_a_reason_within_a_bound_of_memory)
{
	const struct run_end loud = { RUN_FAILED, 3, APPLY_OUTPUT_MAX, "" };
	char key[16];

	play("1bf");
	for (int i = 0; i <= HOOK_OUTPUT_KEPT / APPLY_OUTPUT_MAX; i++) {
		snprintf(key, sizeof key, "k%d", i);
		write_key(key, 1);
		assert_string_equal(begin(), key);
		hook_queue_end(&queue, &loud, now_ms);
	}
	assert_true(state_of("a").output.n == 4 && state_of("a").status == 3);
	assert_memory_equal(state_of(key).output.at, "[too many", 9);
	assert_text(hook_queue_summary(&queue).key, "a");
}

static void supply(size_t size, bool ready, const char *fault)
{
	struct record r = { text_of("file~a"),
			    .data = { (const uint8_t[2]){ 0 }, size } };

	hook_queue_report_content(updated(), &r, ready, fault, now_ms);
}

QUEUE_TEST(a_file_waits_for_its_current_content_and_delays_no_other_key)
{
	write_key("file~a", 1);
	assert_int_equal(state_of("file~a").state, APPLY_NO_HOOK);
	strcpy(config.value_keys, "> file~>");
	reload();
	write_key("b", 1);
	run("b", RUN_SUCCEEDED);
	supply(1, false, "no room");
	assert_int_equal(state_of("file~a").state, APPLY_FAILED);
	supply(1, false, NULL);
	assert_int_equal(state_of("file~a").state, APPLY_WAITING);
	write_key("file~a", 2);
	supply(1, true, NULL);
	assert_int_equal(wait_ms(), -1);
	supply(2, true, NULL);
	run("file~a", RUN_ABANDONED);
	assert_int_equal(wait_ms(), -1);
	write_key("file~a", DELETED);
	run("file~a", RUN_SUCCEEDED);
	write_key("file~a", 1);
	config.value_batch = true;
	reload();
	now_ms += 1000;
	run("file~a", RUN_SUCCEEDED);
}

QUEUE_TEST(a_file_that_is_replaced_during_the_spread_is_spread_again)
{
	int64_t share_ms;

	strcpy(config.value_keys, "file~>");
	config.value_spread_ms = 60000;
	reload();
	write_key("file~a", 1);
	supply(1, true, NULL);
	share_ms = wait_ms();
	assert_in_range(share_ms, 2, 60000);
	write_key("file~a", 2);
	now_ms += share_ms;
	run("file~a", RUN_ABANDONED);
	supply(2, true, NULL);
	assert_int_equal(wait_ms(), share_ms);
}

QUEUE_TEST(deletions_of_unknown_keys_run_when_nothing_else_waits)
{
	write_key("k", 1);
	run("k", RUN_SUCCEEDED);
	catching_up = true;
	write_key("a", DELETED);
	write_key("b", DELETED);
	write_key("c", DELETED);
	write_key("d", DELETED);
	write_key("k", DELETED);
	write_key("c", 1);
	assert_int_equal(
		hook_queue_rerun_if_unproven(
			updated(), table_slot(&table, text_of("d")), now_ms),
		ERR_OK);
	run("k", RUN_SUCCEEDED);
	run("c", RUN_SUCCEEDED);
	run("d", RUN_SUCCEEDED);
	run("a", RUN_SUCCEEDED);
	write_key("e", 1);
	config.value_spread_ms = 60000;
	restart();
	hook_queue_end_startup_wait(updated());
	run("e", RUN_SUCCEEDED);
	assert_int_equal(hook_queue_summary(updated()).state, APPLY_WAITING);
	run("b", RUN_SUCCEEDED);
	assert_int_equal(hook_queue_summary(updated()).state, APPLY_APPLIED);
}

QUEUE_TEST(known_and_local_deletions_and_retries_precede_unknown_ones)
{
	config.value_retry_ms = 1000;
	write_key("k", 1);
	run("k", RUN_SUCCEEDED);
	restart();
	hook_queue_end_startup_wait(updated());
	catching_up = true;
	write_key("a", DELETED);
	write_key("k", DELETED);
	assert_int_equal(
		merge_record(&table, "l", ++version, DELETED, TABLE_UNLIMITED),
		ERR_OK);
	table_find(&table, text_of("l"))->local = true;
	table_find(&table, text_of("l"))->late = true;
	run("k", RUN_SUCCEEDED);
	run("l", RUN_FAILED);
	now_ms += 1000;
	run("l", RUN_SUCCEEDED);
	run("a", RUN_SUCCEEDED);
}

static void delete_sealed(const char *key)
{
	assert_int_equal(
		merge_sealed(&table, key, ++version, DELETED, TABLE_UNLIMITED),
		ERR_OK);
}

/* An upgrade may have dropped the row with the key's data and mark. */
QUEUE_TEST(the_deletion_of_an_unknown_owned_key_runs)
{
	write_key("a", DELETED);
	delete_sealed(OWNED "a");
	run(OWNED "a", RUN_SUCCEEDED);
	assert_int_equal(updated()->tasks, 0);
}

QUEUE_TEST(a_new_machine_runs_an_owned_deletion_only_if_its_key_is_in_doubt)
{
	table.complete = false;
	doubts_add(&table.doubts, text_of(OWNED "b"));
	delete_sealed(OWNED "a");
	delete_sealed(OWNED "b");
	run(OWNED "b", RUN_SUCCEEDED);
	assert_int_equal(updated()->tasks, 0);
}
