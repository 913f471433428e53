/* The member list that the rounds of a wait share. */
#include "engine/query/kept_list.h"

#include "test.h"

static void put(const char *about, int64_t begun_ms)
{
	struct member_record m = { .id.addr.port = 1 };

	(void)snprintf(m.about, sizeof m.about, "%s", about);
	kept_list_put(false, &(struct snapshot){ &m, .count = 1 }, begun_ms);
}

TEST(a_member_has_departed_once_another_name_has_its_address)
{
	struct buf departed = { 0 };
	const struct member_record *m;

	put("a", 10);
	put("a", 20);
	put("late", 15); /* a census that began earlier is ignored */
	kept_list_get_departed(&departed);
	assert_int_equal(departed.len, 0);
	put("b", 30);
	kept_list_get_departed(&departed);
	assert_int_equal(departed.len, sizeof *m);
	m = (const void *)departed.data;
	assert_string_equal(m->about, "a");
	buf_free(&departed);
}

TEST(only_a_recent_and_certain_list_with_one_such_member_will_do)
{
	struct member_record twins[] = { { .about = "a" },
					 { .about = "a role=web" } };
	struct member_record m;

	put("a role=web", 100);
	assert_true(kept_list_find("a", 100, &m));
	assert_string_equal(m.about, "a role=web");
	assert_false(kept_list_find("a", 101, &m));
	assert_false(kept_list_find("a,b", 99, &m));
	kept_list_put(false, &(struct snapshot){ twins, .count = 2 }, 100);
	assert_false(kept_list_find("a", 99, &m));
	kept_list_put(false, &(struct snapshot){ twins, 1, .doubt = "?" }, 100);
	assert_false(kept_list_find("a", 99, &m));
}
