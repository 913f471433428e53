#include "peer/stdio/notices.h"

#include "test.h"

TEST(each_cause_comes_with_its_setting)
{
	static const struct {
		enum join_verdict verdict;
		const char *key_file, *advertise, *cause, *remedy;
	} rows[] = {
		{ JOIN_NO_ANSWER, "", "", "no seed answers", "[seeds]" },
		{ JOIN_HUNG_UP, "", "", "closes the connection", "key_file" },
		{ JOIN_OTHER_KEY, "k", "", "another key, or none", "key_file" },
		{ JOIN_OTHER_NETWORK, "", "", "another network", "] network" },
		{ JOIN_UNREACHABLE, "k", "", "cannot reach", "[peer] listen" },
		{ JOIN_UNREACHABLE, "k", "a", "cannot reach", "] advertise" },
		{ JOIN_LOOPBACK, "k", "", "is loopback", "0.0.0.0:0 in a.ini" },
		{ JOIN_LOOPBACK, "", "", "is loopback", "insecure = yes" },
	};
	static struct config c;
	struct notices q;

	notices_open(&q);
	for (size_t i = 0; i < COUNT_OF(rows); i++) {
		struct join_news n = { .verdict = rows[i].verdict };
		struct buf out = { 0 };

		snprintf(c.security.key_file, sizeof c.security.key_file, "%s",
			 rows[i].key_file);
		snprintf(c.peer.advertise, sizeof c.peer.advertise, "%s",
			 rows[i].advertise);
		notices_post_join(&q, &n, &c, "a.ini");
		notices_take(&q, &out);
		assert_non_null(strstr(buf_text(&out), rows[i].cause));
		assert_non_null(strstr(buf_text(&out), rows[i].remedy));
		buf_free(&out);
	}
	notices_close(&q);
}
