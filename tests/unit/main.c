/* The main of every unit test program: runs the tests that TEST registered. */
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

int main(void)
{
	if (crypto_init() != ERR_OK)
		return 1;
	return cmocka_run_group_tests(tests, before, after);
}
