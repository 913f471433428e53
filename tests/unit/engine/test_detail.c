#include "engine/member/detail.h"

#include "test.h"

static struct identity run(unsigned last)
{
	struct identity id = { .incarnation = 9 };

	id.addr.family = ADDR_V4;
	memcpy(id.addr.ip, (uint8_t[]){ 127, 0, 0, (uint8_t)last }, 4);
	id.addr.port = 4000;
	return id;
}

TEST(says_what_a_message_is_about)
{
	struct range r[2] = { { run(1), 3, 5 }, { run(2), 1, 1 } };
	struct identity runs[2] = { run(3), run(4) };
	const struct {
		struct message m;
		const char *want;
	} cases[] = {
		{ { MSG_HAVE, .have = { .ranges = { r, 2 } } },
		  "ranges=2 origin=127.0.0.1:4000 seq=3-5" },
		{ { MSG_HAVE,
		    .have = { .ranges = { r, 1 }, .all = true, .more = true } },
		  "ranges=1 origin=127.0.0.1:4000 seq=3-5 all more" },
		{ { MSG_HAVE, .have = { .all = true } }, "ranges=0 all" },
		{ { MSG_HAVE, .have = { .size = 1 } }, "ranges=0 larger" },
		{ { MSG_NOT_FOUND, .not_found = { .cut_off = true } },
		  "ranges=0 cut off" },
		{ { MSG_NOT_FOUND, .not_found = { .ranges = { r + 1, 1 } } },
		  "ranges=1 origin=127.0.0.2:4000 seq=1-1" },
		{ { MSG_NOT_FOUND, .not_found = { .has_id = true } },
		  "id=00000000000000000000000000000000" },
		{ { MSG_GET_DATA,
		    .get_data = { .ranges = { r, 1 }, .graft = true } },
		  "ranges=1 origin=127.0.0.1:4000 seq=3-5 graft" },
		{ { MSG_GET_DATA,
		    .get_data = { .has_id = true, .id = { { 0xab, 1 } } } },
		  "id=ab010000000000000000000000000000" },
		{ { MSG_PRUNE, .graft = { .runs = { runs, 2 } } },
		  "runs=2 origin=127.0.0.3:4000" },
		{ { MSG_GRAFT, .graft = { .all = true } }, "runs=0 all" },
		{ { MSG_BYE, .bye = { BYE_SHUTDOWN } }, "" },
	};

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		char got[DETAIL_MAX];

		memset(got, 'x', sizeof got);
		detail_print(&cases[i].m, got);
		assert_string_equal(got, cases[i].want);
	}
}

TEST(the_longest_fits)
{
	struct range r = { .first = UINT64_MAX, .last = UINT64_MAX };
	struct message have = { .type = MSG_HAVE,
				.have = { .ranges = { &r, SIZE_MAX },
					  .all = true,
					  .more = true } };
	char got[DETAIL_MAX];

	r.run.addr.family = ADDR_V6;
	for (int i = 0; i < 16; i++)
		r.run.addr.ip[i] = 0xf1;
	r.run.addr.port = 65535;
	detail_print(&have, got);
	assert_non_null(strstr(got, " all more"));
}

static void count_line(void *ctx, int level, const char *line)
{
	(void)level;
	*(int *)ctx += strstr(line, "getData") != NULL;
}

TEST(the_default_log_has_a_sample_of_get_data)
{
	struct config_log settings = { .level = LOG_INFO };
	struct message m = { .type = MSG_GET_DATA };
	struct addr who = run(1).addr;
	int lines = 0;
	struct log_options o = { .path = "",
				 .config = &settings,
				 .take = count_line,
				 .ctx = &lines };
	struct log *log;

	assert_int_equal(log_open(&log, &o), ERR_OK);
	for (int i = 0; i < 100; i++)
		detail_log(log, WAY_IN, &who, &m);
	log_close(log);
	assert_int_equal(lines, 12);
}
