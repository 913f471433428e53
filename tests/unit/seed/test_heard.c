/* A seed's times of the machines' last contacts. */
#include "seed/heard.h"

#include "texts.h"

#include <stdio.h>

static struct heard heard;
static struct member_record room[MEMBERS_MAX];

static int tear_down(void **)
{
	buf_free(&heard.entries);
	heard = (struct heard){};
	return 0;
}

#define HEARD_TEST(name) TEST_WITH(name, nullptr, tear_down)

static void put(const char *about, uint64_t time_ms)
{
	heard_put(&heard, about, &(struct addr){}, time_ms);
}

static void put_numbered(size_t number, uint64_t time_ms)
{
	char name[ABOUT_NAME_MAX];

	(void)snprintf(name, sizeof name, "m%05zu", number);
	put(name, time_ms);
}

static struct msg_peer_list page_at(uint32_t after)
{
	struct msg_peer_list page = {};

	heard_page(&heard, after, room, &page);
	assert_true(page.heard && page.has_members);
	return page;
}

static void expect(const char *names_and_times)
{
	struct msg_peer_list page = page_at(0);
	SCOPED_BUF text = {};

	for (size_t i = 0; i < page.members.n; i++)
		buf_fmt(&text, "%s=%d ", room[i].about,
			(int)room[i].id.incarnation);
	assert_string_equal(buf_said(&text), names_and_times);
}

HEARD_TEST(a_name_has_the_time_of_its_last_contact_even_if_the_clock_went_back)
{
	expect("");
	put("web-1", 5);
	put("db role=db", 6);
	put("web", 7);
	put("web-1 role=web", 3);
	expect("db=6 web=7 web-1=3 ");
	assert_int_equal(heard.changes, 4);
}

HEARD_TEST(forget_removes_only_that_name)
{
	heard_forget(&heard, "a");
	put("a", 1);
	put("ab", 2);
	put("c", 3);
	heard_forget(&heard, "b");
	heard_forget(&heard, "a");
	heard_forget(&heard, "c");
	expect("ab=2 ");
	assert_int_equal(heard.changes, 5);
}

HEARD_TEST(pages_end_with_the_last_machine)
{
	for (size_t i = 0; i < MEMBERS_MAX; i++)
		put_numbered(i, 1);
	assert_int_equal(page_at(0).next, 0);
	put("z", 1);
	assert_int_equal(page_at(0).next, MEMBERS_MAX);
	assert_int_equal(page_at(MEMBERS_MAX).members.n, 1);
	assert_string_equal(room[0].about, "z");
	assert_int_equal(page_at(MEMBERS_MAX).next, 0);
	assert_int_equal(page_at(UINT32_MAX).members.n, 0);
}

HEARD_TEST(a_full_table_drops_the_machine_that_was_silent_longest)
{
	for (size_t i = 0; i < HEARD_MAX; i++)
		put_numbered(i, i == 1 ? 1 : 2);
	put_numbered(0, 3);
	put("a", 4);
	(void)page_at(0);
	assert_string_equal(room[0].about, "a");
	assert_string_equal(room[1].about, "m00000");
	assert_string_equal(room[2].about, "m00002");
	assert_int_equal(page_at(HEARD_MAX - 1).members.n, 1);
}
