#include "wire/answer.h"

#include "test.h"

TEST(fields_are_read_as_json)
{
	static const struct {
		const char *text;
		bool found;
		const char *s;
		uint64_t number;
	} rows[] = {
		{ "{\"a\":1798579442880}", true, "", 1798579442880 },
		{ "{\"a\":-1}", true, "", 0 },
		{ "{\"a\":1e300}", true, "", 0 },
		{ "{\"a\": false}", true, "false", 0 },
		{ "{\"a\":\"say \\\"no\\\"\"}", true, "say \"no\"", 0 },
		{ "{\"a\":{\"x\":1,\"y\":2}}", true, "x y", 0 },
		{ "warning: {x}\n{\"b\":1}\n{\"a\":2}\n", true, "", 2 },
		{ "{\"b\":{\"a\":1},\"A\":1}", false, "", 0 },
		{ "{\"a\":1", false, "", 0 },
		{ "", false, "", 0 },
	};

	EACH_ROW (i, rows) {
		struct answer_field f = answer_field(rows[i].text, "a");

		assert_int_equal(f.found, rows[i].found);
		assert_int_equal(f.number, rows[i].number);
		assert_int_equal(answer_is(rows[i].text, "a", rows[i].s),
				 f.found);
	}
}
