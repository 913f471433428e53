/* The names of the sources from which versions were pushed. */
#include "deploy/pure/sources.h"

#include "deploy/pure/text.h"
#include "texts.h"

TEST(a_version_has_the_name_of_its_last_push)
{
	struct sources s = sources_add(nullptr, "aaaa", "app 1.4");

	s = sources_add(s.text, "bbbb", "app-1.5");
	assert_string_equal(sources_find(s.text, "aaaa").s, "app 1.4");
	s = sources_add(s.text, "aaaa", "copy");
	assert_string_equal(s.text, "aaaa copy\nbbbb app-1.5\n");
	assert_string_equal(sources_find(s.text, "bbbb").s, "app-1.5");
	assert_string_equal(sources_find(s.text, "bbb").s, "");
	assert_string_equal(sources_find(s.text, "").s, "");
	assert_string_equal(sources_find(nullptr, "aaaa").s, "");
}

TEST(the_oldest_lines_give_way_whole)
{
	struct sources s = {};
	char version[16];

	for (int i = 0; i < 100; i++) {
		FORMAT(version, "%012d", i);
		s = sources_add(s.text, version, "a-name-of-18-bytes");
	}
	assert_int_equal(strlen(s.text), SOURCES_MAX);
	assert_string_equal(sources_find(s.text, "000000000068").s,
			    "a-name-of-18-bytes");
	assert_string_equal(sources_find(s.text, "000000000067").s, "");
	s = sources_add(s.text, "a", "b");
	assert_int_equal(strlen(s.text), SOURCES_MAX - 32 + 4);
}

TEST(a_name_is_one_short_line_that_is_safe_on_a_terminal)
{
	char name[201] = "";

	assert_string_equal(sources_add("torn", "a", "x\nb \xff").text,
			    "a x\\nb \\xff\n");
	assert_string_equal(sources_find("a \x1b[2J\n", "a").s, "\\x1b[2J");
	for (size_t i = 0; i < 200; i += 2)
		memcpy(name + i, "ü", sizeof "ü");
	FORMAT(name, "%s",
	       sources_find(sources_add(nullptr, "a", name).text, "a").s);
	assert_true(strlen(name) > 50 && is_printable(name, strlen(name)));
}
