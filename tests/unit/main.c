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

/* A crash or skip() leaves a table's loop without passing an assertion, so
 * the row is reported here, and does not leak into the next test. */
static int tear_down(void **state)
{
	CMFixtureFunction own = tests[started - 1].teardown_func;

	explain_rows();
	return own != NULL ? own(state) : 0;
}

/* A broken invariant aborts the program, and cmocka does not catch that. */
static void explain_abort(int number)
{
	alarm(10); /* the aborted code may hold a lock that stdio needs */
	explain_callers("", 0);
	explain_rows();
	signal(number, SIG_DFL);
	raise(number);
}

int main(int argc, char **argv)
{
	static struct CMUnitTest run[TESTS_MAX]; /* cmocka omits unused ones */
	const struct sigaction on_abort = { .sa_handler = explain_abort };

	select_tests(argc, argv);
	for (size_t i = 0; i < count; i++) {
		run[i] = tests[i];
		run[i].setup_func = set_up;
		run[i].teardown_func = tear_down;
	}
	sigaction(SIGABRT, &on_abort, NULL);
	/* The checks of modes differ in a pod. */
	if (unsetenv("KUBERNETES_SERVICE_HOST") != 0 || crypto_init() != ERR_OK)
		return 1;
	return cmocka_run_group_tests_name("tests", run, before, after);
}
