#include "io/net/lookup.h"

#include "sockets.h"

#include "io/os/files.h"
#include "io/transport/seed_talk.h"

#include <fcntl.h>
#include <ftw.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#define HEAD "seedpeer-addresses 1\n"
#define NOBODY 65534
#define PATIENT INT32_MAX

/* tests/rules.mk wraps the real function with this. */
enum err __wrap_sock_resolve(const char *host, uint16_t port,
			     struct addr out[SOCK_RESOLVE_MAX], size_t *n);

/* Every name is 127.0.0.N for each digit N; without any, it is not found. */
static const char *_Atomic answer;
static _Atomic pid_t silent; /* the process that gets no answer */
static atomic_int questions, delay_us;
static atomic_bool needs_no_output; /* or the name is not found */
static char folder[] = "/tmp/seedpeer-lookup-XXXXXX";

enum err __wrap_sock_resolve(const char *host, uint16_t port,
			     struct addr out[SOCK_RESOLVE_MAX], size_t *n)
{
	const char *digits;

	(void)host;
	questions++;
	while (silent == getpid())
		usleep(1000);
	usleep((useconds_t)delay_us);
	digits = answer;
	if (*digits == '\0' || (needs_no_output && write(1, "", 0) == 0))
		return ERR_NOT_FOUND;
	for (*n = 0; *digits != '\0'; digits++)
		out[(*n)++] =
			(struct addr){ { 127, 0, 0, (uint8_t)(*digits - '0') },
				       port,
				       .family = ADDR_V4 };
	return ERR_OK;
}

static int remove_entry(const char *path, const struct stat *st, int kind,
			struct FTW *where)
{
	(void)st;
	(void)kind;
	(void)where;
	return remove(path);
}

static void remove_folder(void)
{
	(void)nftw(folder, remove_entry, 2, FTW_DEPTH | FTW_PHYS);
}

static const char *path_of(const char *host)
{
	static char path[PATH_MAX];

	if (path[0] == '\0') {
		assert_non_null(mkdtemp(folder));
		assert_int_equal(atexit(remove_folder), 0);
		remembered_use_folder(folder);
	}
	snprintf(path, sizeof path, "%s/addresses-%s", folder, host);
	return path;
}

static void put(const char *host, const char *text)
{
	struct atomic_file file = { AT_FDCWD, .path = path_of(host),
				    .unsynced = true };
	struct buf b = { (char *)text, .len = strlen(text) };

	assert_true(files_write(&file, &b, OWN_RIGHTS(0644)));
}

static void assert_file(const char *host, const char *text)
{
	struct buf b = { 0 };

	assert_ok(files_read_path(path_of(host), 1000, &b));
	assert_string_equal(buf_said(&b), text);
	buf_free(&b);
}

/* Returns the last number of the first address, or the negative error. */
static int find(const char *host, int64_t patience_ms)
{
	struct addr v[SOCK_RESOLVE_MAX];
	size_t n;
	enum err e = lookup(host, 80, NULL, patience_ms, v, &n);

	return e != ERR_OK ? -(int)e : v[0].port == 80 ? v[0].ip[3] : 0;
}

static int find_as(const char *host, const char *digits)
{
	(void)path_of(host);
	answer = digits;
	silent = 0;
	return find(host, PATIENT);
}

TEST(the_last_address_serves_after_a_failure_and_a_new_one_at_once)
{
	assert_int_equal(find_as("a", ""), -ERR_NOT_FOUND);
	assert_int_equal(find_as("a", "1"), 1);
	assert_int_equal(find_as("a", ""), 1);
	assert_int_equal(lookup_doubt("a"), ERR_NOT_FOUND);
	assert_int_equal(find_as("a", "23"), 2);
	assert_ok(lookup_doubt("a"));
	assert_int_equal(find_as("a", "32"), 3);
	assert_file("a", HEAD "127.0.0.2\n127.0.0.3\n");
}

static const _Atomic bool yes = true, no;

TEST(the_only_seed_gets_all_the_time_to_turn_out_moved)
{
	const struct addr old = { { 127, 0, 0, 1 }, .family = ADDR_V4 };
	int64_t began_ms = clock_ms();

	put("only", HEAD "127.0.0.1\n");
	silent = getpid();
	lookup_limit(LOOKUP_GUESS_MS);
	assert_int_equal(find("only", 0), 1);
	assert_false(lookup_has_moved("only", &old, NULL, INT64_MAX, &no));
	assert_compare(clock_ms() - began_ms, >=, LOOKUP_GUESS_MS);
	lookup_limit(INT32_MAX);
	answer = "1";
	silent = 0;
	EVENTUALLY(lookup_doubt("only") == ERR_OK);
}

TEST(a_silent_server_gets_one_question_and_its_late_answer_counts)
{
	const struct addr old = { { 127, 0, 0, 1 }, .family = ADDR_V4 };

	put("b", HEAD "127.0.0.1\n");
	questions = 0;
	silent = getpid();
	for (int i = 0; i < 100; i++)
		assert_int_equal(find("b", LOOKUP_QUICK_MS), 1);
	assert_int_equal(lookup_doubt("b"), ERR_TIMEOUT);
	assert_false(lookup_has_moved("b", &old, NULL, clock_ms() + 20, &yes));
	EVENTUALLY(questions > 0);
	assert_int_equal(questions, 1);
	answer = "2";
	silent = 0;
	EVENTUALLY(lookup_doubt("b") == ERR_OK);
	assert_true(lookup_has_moved("b", &old, NULL, 0, &yes));
	assert_file("b", HEAD "127.0.0.2\n");
}

TEST(the_names_of_all_seeds_are_asked_at_once)
{
	static struct config c = { .seed_count = CONFIG_SEEDS_MAX };

	for (size_t i = 0; i < c.seed_count; i++)
		snprintf(c.seeds[i].host, HOST_MAX, "seed-%zu", i);
	questions = 0;
	silent = getpid();
	lookup_seeds(&c, clock_ms() + 20);
	EVENTUALLY(questions == CONFIG_SEEDS_MAX);
	for (size_t i = 0; i < c.seed_count; i++)
		assert_int_equal(find_as(c.seeds[i].host, ""), -ERR_NOT_FOUND);
}

TEST(a_damaged_file_is_ignored_and_replaced)
{
	static const char *const texts[] = {
		"", HEAD, HEAD "127.0.0.1", HEAD "127.0.0.1\nname\n",
		"seedpeer-addresses 2\n127.0.0.1\n"
	};

	EACH_ROW (i, texts) {
		put("c", texts[i]);
		assert_int_equal(remembered_load_addresses("c").n, 0);
		assert_int_equal(find_as("c", "4"), 4);
		assert_file("c", HEAD "127.0.0.4\n");
	}
	put("c", HEAD "2001:db8::1\n127.0.0.1\n");
	assert_int_equal(remembered_load_addresses("c").n, 2);
}

TEST(a_lost_file_is_restored_while_the_name_fails)
{
	assert_int_equal(find_as("d", "5"), 5);
	assert_int_equal(unlink(path_of("d")), 0);
	assert_int_equal(find_as("d", ""), 5);
	assert_file("d", HEAD "127.0.0.5\n");
}

TEST(a_failed_write_leaves_the_old_file_and_is_repeated)
{
	struct rlimit before, full;
	int found;

	assert_int_equal(find_as("e", "1"), 1);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
	full = (struct rlimit){ 10, before.rlim_max };
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &full), 0);
	found = find_as("e", "2");
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
	assert_int_equal(found, 2);
	assert_file("e", HEAD "127.0.0.1\n");
	assert_int_equal(find_as("e", "2"), 2);
	assert_file("e", HEAD "127.0.0.2\n");
}

TEST(a_file_that_another_user_can_have_written_is_ignored)
{
	put("f", HEAD "127.0.0.1\n");
	assert_int_equal(chmod(path_of("f"), 0664), 0);
	assert_int_equal(remembered_load_addresses("f").n, 0);
	assert_int_equal(chmod(path_of("f"), 0644), 0);
	if (geteuid() != 0 || chown(path_of("f"), NOBODY, NOBODY) != 0)
		return;
	assert_int_equal(remembered_load_addresses("f").n, 1);
	assert_int_equal(chmod(folder, 01777), 0);
	assert_int_equal(remembered_load_addresses("f").n, 0);
	assert_int_equal(chmod(folder, 0700), 0);
}

TEST(a_forked_child_does_not_await_the_look_up_of_its_parent)
{
	int status = -1;
	pid_t pid;

	put("g", HEAD "127.0.0.1\n");
	questions = 0;
	silent = getpid();
	assert_int_equal(find("g", 0), 1);
	EVENTUALLY(questions == 1);
	if ((pid = fork()) == 0)
		_exit((int)lookup_doubt("g"));
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(find_as("g", "2"), 2);
	assert_int_equal(status, 0);
}

TEST(a_name_that_fails_is_news_once_until_it_resolves_again)
{
	assert_int_equal(find_as("h", ""), -ERR_NOT_FOUND);
	assert_ok(lookup_news("h")); /* the caller has got that error */
	for (int i = 0; i < 2; i++) {
		assert_int_equal(find_as("h", "1"), 1);
		assert_ok(lookup_news("h"));
		assert_int_equal(find_as("h", ""), 1);
		assert_int_equal(lookup_news("h"), ERR_NOT_FOUND);
		assert_int_equal(find_as("h", ""), 1);
		assert_ok(lookup_news("h"));
	}
}

TEST(a_restart_trusts_neither_an_earlier_answer_nor_a_running_look_up)
{
	assert_int_equal(find_as("i", "1"), 1);
	questions = 0;
	silent = getpid();
	assert_int_equal(find("i", 0), 1);
	assert_true(lookup_restart("i"));
	EVENTUALLY(questions == 2);
	assert_int_equal(lookup_latest_result("i"), ERR_TIMEOUT);
	assert_int_equal(find("i", 0), 1);
	answer = "";
	silent = 0;
	EVENTUALLY(lookup_latest_result("i") == ERR_NOT_FOUND);
	assert_false(lookup_restart("192.0.2.1"));
}

TEST(a_child_saves_the_answer_that_a_command_has_not_awaited)
{
	int status = -1;

	assert_int_equal(find_as("j", "1"), 1);
	lookup_hand_over("j");
	assert_int_equal(wait(&status), -1);
	answer = "2";
	silent = getpid();
	assert_int_equal(find("j", LOOKUP_QUICK_MS), 1);
	needs_no_output = true;
	lookup_hand_over("j");
	needs_no_output = false;
	assert_compare(wait(&status), >, 0);
	assert_file("j", HEAD "127.0.0.2\n");
	assert_int_equal(find_as("j", "2"), 2);
}

TEST(only_a_wait_without_an_answer_is_deducted)
{
	static struct config c = { .seed_count = 1, .seeds[0].host = "k" };

	(void)path_of("k");
	answer = "1";
	silent = 0;
	delay_us = 20000;
	lookup_seeds(&c, INT64_MAX);
	delay_us = 0;
	assert_int_equal(lookup_delay_ms(), 0);
	silent = getpid();
	lookup_seeds(&c, INT64_MAX);
	assert_compare(lookup_delay_ms(), >=, LOOKUP_QUICK_MS);
	assert_int_equal(find_as("k", "1"), 1);
}

/* Reports how a question to 127.0.0.N has ended. */
static bool note(const struct config_seed *seed, uint8_t n, enum err e)
{
	const struct addr who = { { 127, 0, 0, n }, .family = ADDR_V4 };

	return seed_talk_note(seed, &who, e, false);
}

TEST(a_new_address_that_fails_gives_way_until_the_proven_one_fails)
{
	const struct config_seed seed = { .host = "l" };

	assert_int_equal(find_as("l", "1"), 1);
	assert_false(note(&seed, 1, ERR_OK));
	assert_int_equal(find_as("l", "2"), 2);
	assert_int_equal(lookup_latest_result("l"), ERR_MISLED);
	assert_false(note(&seed, 2, ERR_KEY));
	assert_false(note(&seed, 2, ERR_STOPPED));
	assert_int_equal(find_as("l", "2"), 2);
	assert_false(note(&seed, 2, ERR_NO_SEED));
	assert_int_equal(find_as("l", "2"), 1);
	assert_int_equal(lookup_news("l"), ERR_MISLED);
	assert_false(note(&seed, 1, ERR_OK));
	assert_int_equal(find_as("l", "2"), 1);
	assert_ok(lookup_news("l"));
	assert_file("l@seed", HEAD "127.0.0.1\n");
	assert_true(note(&seed, 1, ERR_TIMEOUT));
	assert_int_equal(find_as("l", "2"), 2);
	assert_false(note(&seed, 2, ERR_REFUSED));
	assert_true(note(&seed, 1, ERR_KEY));
	assert_int_equal(find_as("l", "2"), 2);
	assert_false(note(&seed, 2, ERR_OK));
	assert_ok(lookup_latest_result("l"));
	assert_file("l@seed", HEAD "127.0.0.2\n");
}

TEST(one_stopped_seed_does_not_end_the_use_of_the_proven_addresses)
{
	const struct config_seed seed = { .host = "m", .of = 3 };

	put("m@seed", HEAD "127.0.0.1\n127.0.0.2\n127.0.0.3\n");
	for (int round = 0; round < 2; round++) {
		assert_int_equal(find_as("m", "9"), 9);
		assert_false(note(&seed, 9, ERR_REFUSED));
		for (uint8_t i = 1; i <= 3; i++) {
			assert_int_equal(find_as("m", "9"), 1);
			assert_true(note(&seed, i, ERR_REFUSED));
		}
	}
}

TEST(an_answer_that_keeps_a_proven_address_is_never_doubted)
{
	const struct config_seed seed = { .host = "n", .of = 2 };

	put("n@seed", HEAD "127.0.0.1\n127.0.0.2\n");
	assert_int_equal(find_as("n", "32"), 3);
	assert_false(note(&seed, 3, ERR_REFUSED));
	assert_int_equal(find_as("n", "32"), 3);
	assert_ok(lookup_latest_result("n"));
}

TEST(a_restart_tries_the_new_address_again)
{
	put("o@seed", HEAD "127.0.0.1\n");
	assert_int_equal(find_as("o", "2"), 2);
	assert_false(
		note(&(struct config_seed){ .host = "o" }, 2, ERR_REFUSED));
	assert_int_equal(unlink(path_of("o@seed")), 0);
	assert_int_equal(find_as("o", "2"), 1);
	assert_file("o@seed", HEAD "127.0.0.1\n"); /* a lost file is restored */
	assert_true(lookup_restart("o"));
	assert_int_equal(find_as("o", "2"), 2);
}

TEST(the_wildcard_is_not_tried_first)
{
	put("p", HEAD "0.0.0.0\n");
	put("p@seed", HEAD "127.0.0.1\n");
	assert_int_equal(find_as("p", ""), 1);
}
