/* The main of every unit test program: runs the tests that TEST registered.
 *
 * usage: PROGRAM [NAME...]     skips the tests with these names
 *        PROGRAM --only NAME   runs only that test
 * An unknown name ends the program with status 2. */
#include "test.h"

#include <signal.h>
#include <unistd.h>

#include "base/crypto.h"

#define TESTS_MAX 200

static struct CMUnitTest tests[TESTS_MAX];
static size_t count, started;
static CMFixtureFunction before, after;
static struct sigaction cmocka_on_segv;

void test_enter(struct CMUnitTest test)
{
	if (count == TESTS_MAX)
		abort();
	tests[count++] = test;
}

void test_group(CMFixtureFunction setup, CMFixtureFunction teardown)
{
	before = setup;
	after = teardown;
}

static void skipped(void **state)
{
	(void)state;
	skip();
}

static struct CMUnitTest *find_test(const char *name)
{
	for (size_t i = 0; i < count; i++)
		if (strcmp(tests[i].name, name) == 0)
			return &tests[i];
	fprintf(stderr, "no test is named %s\n", name);
	exit(2);
}

static void select_tests(int argc, char **argv)
{
	if (argc == 3 && strcmp(argv[1], "--only") == 0) {
		tests[0] = *find_test(argv[2]);
		count = 1;
		return;
	}
	for (int i = 1; i < argc; i++) {
		if (argv[i][0] == '-') {
			fprintf(stderr,
				"usage: %s [--only NAME | NAME_TO_SKIP...]\n",
				argv[0]);
			exit(2);
		}
		*find_test(argv[i]) =
			(struct CMUnitTest){ .name = argv[i],
					     .test_func = skipped };
		printf("skipping %s; to run it alone, use --only\n", argv[i]);
	}
}

/* cmocka calls this once for each test, in their order. */
static int set_up(void **state)
{
	CMFixtureFunction own = tests[started++].setup_func;

	return own != NULL ? own(state) : 0;
}

/* skip() and some signals leave a table's loop without passing an assertion,
 * so the row is reported here, and does not leak into the next test. */
static int tear_down(void **state)
{
	CMFixtureFunction own = tests[started - 1].teardown_func;

	explain_rows();
	return own != NULL ? own(state) : 0;
}

/* Shows where the program crashed, or where a broken invariant aborted it.
 * Then passes the signal on. */
static void explain_signal(int number)
{
	const struct sigaction fatal = { .sa_handler = SIG_DFL };

	/* These calls are unsafe in a handler. The alarm ends a deadlock. */
	alarm(10);
	explain_callers("", 0);
	explain_rows();
	explain_steps();
	alarm(0);
	sigaction(number, number == SIGSEGV ? &cmocka_on_segv : &fatal, NULL);
	raise(number);
}

/* cmocka sets its own handlers before each test, so ours are set here. */
static void run_watched(void **state)
{
	const struct sigaction ours = { .sa_handler = explain_signal };

	sigaction(SIGSEGV, &ours, &cmocka_on_segv);
	sigaction(SIGABRT, &ours, NULL);
	tests[started - 1].test_func(state);
}

int main(int argc, char **argv)
{
	static struct CMUnitTest run[TESTS_MAX]; /* cmocka omits unused ones */

	select_tests(argc, argv);
	for (size_t i = 0; i < count; i++) {
		run[i] = tests[i];
		run[i].test_func = run_watched;
		run[i].setup_func = set_up;
		run[i].teardown_func = tear_down;
	}
	/* `started` needs every test to run, so cmocka 2 must filter none.
	 */
	(void)unsetenv("CMOCKA_TEST_FILTER");
	(void)unsetenv("CMOCKA_SKIP_FILTER");
	/* The checks of modes differ in a pod. */
	if (unsetenv("KUBERNETES_SERVICE_HOST") != 0 || crypto_init() != ERR_OK)
		return 1;
	return cmocka_run_group_tests_name("tests", run, before, after);
}
