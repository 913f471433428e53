/* Which successes of a member hook resolve which failures. */
#include "test.h"

#include "engine/hooks/failures.h"

#include <stdio.h>
#include <string.h>

/* An event is `j` (join) or `d` (death), the digit of a port, and a name. */
static void note(struct hook_failures *f, const char *event, bool failed)
{
	char text[32];
	struct addr a;

	snprintf(text, sizeof text, "192.0.2.1:400%c", event[1]);
	assert_true(addr_parse(text, strlen(text), &a));
	hook_failures_note(f, *event == 'j', &a, event + 2, failed);
}

TEST(a_success_resolves_only_failures_of_its_member)
{
	static const struct row {
		const char *failure, *success;
		bool remains;
	} rows[] = {
		{ "j1a", "j1a", false }, { "j1a", "d1a", false },
		{ "d1a", "j1a", false }, { "j1a", "j2a", false },
		{ "j1", "j1", false },   { "j1", "j2", true },
		{ "j1ab", "j1a", true }, { "j1ab", "j2b", true },
		{ "j2a", "d1a", true },  { "d1a", "j2a", true },
	};

	EACH_ROW (i, rows) {
		const struct row *r = &rows[i];
		struct hook_failures f;

		hook_failures_init(&f, NULL);
		for (int k = 0; k < 3000; k++) /* repeats take no room */
			note(&f, r->failure, true);
		note(&f, r->success, false);
		assert_int_equal(hook_failures_exist(&f), r->remains);
		hook_failures_free(&f);
	}
}

TEST(a_list_that_has_overflowed_stays)
{
	struct hook_failures f;
	char event[32];

	hook_failures_init(&f, NULL);
	for (int i = 0; i < 2000 + 1999; i++) {
		snprintf(event, sizeof event, "j1machine-%d", i % 2000);
		note(&f, event, i < 2000);
	}
	assert_true(hook_failures_exist(&f));
	hook_failures_free(&f);
}
