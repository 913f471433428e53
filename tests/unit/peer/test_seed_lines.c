#include "peer/setup/seed_lines.h"

#include "test.h"

static void read_config(struct config *c, const char *text)
{
	struct buf why = { 0 };

	config_init(c);
	assert_int_equal(config_read(c, "x.ini", text, strlen(text), &why),
			 ERR_OK);
	buf_free(&why);
}

/* Each letter of `hosts` is a wanted seed, at port 1. */
static void becomes(const char *before, const char *hosts, const char *after)
{
	static struct config old, wanted;
	struct buf text = { 0 }, out = { 0 };

	buf_str(&text, "[seeds]\n");
	for (size_t i = 0; hosts[i] != '\0'; i++)
		buf_fmt(&text, "node%zu = %c:1\n", i + 1, hosts[i]);
	read_config(&wanted, buf_text(&text));
	read_config(&old, before);
	buf_reset(&text);
	buf_str(&text, before);
	seed_lines_assign_names(&old, &wanted);
	seed_lines_replace(&text, &old, &wanted, &out);
	assert_string_equal(buf_text(&out), after);
	buf_free(&text);
	buf_free(&out);
}

TEST(only_the_changed_lines_are_rewritten)
{
	becomes("# a\n[seeds]\nmine=a:1 ; b\n# c\nnode2 = "
		"b:1\n\n[log]\ndata=no",
		"ac",
		"# a\n[seeds]\nmine=a:1 ; b\n# c\nnode2 = "
		"c:1\n\n[log]\ndata=no");
}

TEST(a_new_seed_takes_no_name_of_a_kept_one)
{
	becomes("[seeds]\nnode1 = a:1\nnode2 = b:1\nnode3 = c:1\n", "dac",
		"[seeds]\nnode1 = a:1\nnode3 = c:1\nnode2 = d:1\n");
}

TEST(all_seeds_may_be_replaced)
{
	becomes("[seeds]\nx = a:1\ny = b:1\n[log]\n", "c",
		"[seeds]\nnode1 = c:1\n[log]\n");
}

TEST(line_ends_follow_the_file)
{
	becomes("[seeds]\r\nx = a:1", "ab",
		"[seeds]\r\nx = a:1\r\nnode2 = b:1\r\n");
}
