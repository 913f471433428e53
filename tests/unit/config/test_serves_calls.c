/* Which machines claim their names before their identities have lasted. */
#include "config/config.h"

#include "test.h"

static const struct {
	const char *name, *text;
	bool serves;
} rows[] = {
	{ "no query", "[queries]\n", false },
	{ "a command", "[queries]\nprice = /bin/cat\n", false },
	{ "a program's socket", "[queries]\nprice = unix:/run/price\n", true },
	{ "a handler of posts", "[queries]\npost/sales = /bin/cat\n", true },
};

TEST(only_posts_and_sockets_count_as_serving_calls)
{
	static struct config c;
	struct buf why = { 0 };

	EACH_NAMED_ROW (i, rows) {
		config_init(&c);
		assert_int_equal(config_read(&c, "config.ini", rows[i].text,
					     strlen(rows[i].text), &why),
				 ERR_OK);
		assert_int_equal(config_serves_calls(&c), rows[i].serves);
	}
	buf_free(&why);
}
