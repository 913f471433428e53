#include "test.h"

#include "core/tables/shares.h"

#include <stdio.h>

#define ITEMS 3

struct item {
	const char *writer, *key;
	uint64_t bytes;
};

static struct shares measure(const struct item *v, size_t count, size_t first)
{
	struct shares s = { 0 };

	do {
		for (size_t i = first; i < first + count; i++)
			shares_add(&s, text_of(v[i % count].writer),
				   text_of(v[i % count].key),
				   v[i % count].bytes);
	} while (shares_end_pass(&s));
	return s;
}

TEST(names_only_a_majority_in_any_order)
{
	/* clang-format off */
	static const struct {
		struct item items[ITEMS];
		const char *expected;
	} rows[] = {
	{ { { "a", "x.1", 0 }, { "a", "x.2", 0 }, { "a", "x.3", 0 } }, "=0 =0" },
	{ { { "a", "x.1", 50 }, { "b", "y.1", 25 }, { "c", "z.1", 25 } }, "=0 =0" },
	{ { { "a", "x.1", 26 }, { "b", "y.1", 49 }, { "a", "z.1", 25 } }, "a=51 =0" },
	{ { { "a", "log.a.1", 30 }, { "b", "log.b.1", 30 }, { "c", "z", 40 } }, "=0 log.>=60" },
	{ { { "a", "app/log/1", 40 }, { "a", "app/log/2", 40 }, { "a", "app/z", 20 } }, "a=100 app/log/>=80" },
	{ { { "a", "file~day-1.log", 40 }, { "b", "file~day-2.log", 40 }, { "c", "file~z", 20 } }, "=0 file~day->=80" },
	{ { { "a", "big", UINT64_C(1) << 40 }, { "b", "y", 1 }, { "c", "z", 1 } }, "a=99 big>=99" },
	{ { { "a", "", 2 }, { "b", "", 1 }, { "a", "", 1 } }, "a=75 =0" },
	};
	/* clang-format on */
	char text[3 * SHARE_NAME_MAX];

	EACH_ROW (i, rows) {
		for (size_t k = 0; k < ITEMS; k++) {
			struct shares s =
				measure(rows[i].items, ITEMS, i * ITEMS + k);

			(void)snprintf(text, sizeof text, "%s=%u %s=%u",
				       s.writer.name, s.writer.percent,
				       s.keys.name, s.keys.percent);
			assert_string_equal(text, rows[i].expected);
		}
	}
}

TEST(has_room_for_the_longest_key)
{
	char key[TOPIC_MAX + 1] = "";
	struct shares s;

	memset(key, 'k', TOPIC_MAX);
	s = measure(&(struct item){ "a", key, 1 }, 1, 0);
	assert_int_equal(strlen(s.keys.name), TOPIC_MAX + 1);
}
