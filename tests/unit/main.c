/* The main of every unit test program: runs the tests that TEST registered.
 * Its arguments name tests to skip. */
#include "test.h"

#include "base/crypto.h"

#define TESTS_MAX 200

static struct CMUnitTest tests[TESTS_MAX]; /* unused ones are skipped */
static size_t count;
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

static bool skip_named(const char *name)
{
	for (size_t i = 0; i < count; i++)
		if (strcmp(tests[i].name, name) == 0) {
			tests[i] = (struct CMUnitTest){ .name = name,
							.test_func = skipped };
			return true;
		}
	fprintf(stderr, "no test is named %s\n", name);
	return false;
}

int main(int argc, char **argv)
{
	for (int i = 1; i < argc; i++)
		if (!skip_named(argv[i]))
			return 2;
	/* The checks of modes differ in a pod. */
	if (unsetenv("KUBERNETES_SERVICE_HOST") != 0 || crypto_init() != ERR_OK)
		return 1;
	return cmocka_run_group_tests(tests, before, after);
}
