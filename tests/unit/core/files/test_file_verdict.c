#include "core/files/file_verdict.h"

#include "test.h"

#include <errno.h>

TEST(each_error_has_its_status)
{
	static const int rows[][2] = {
		{ 0, VALUE_OK },
		{ EAGAIN, VALUE_UNCONFIRMED },
		{ EMSGSIZE, VALUE_TOO_LARGE },
		{ ENOSPC, VALUE_FULL },
		{ EDQUOT, VALUE_FULL },
		{ EFBIG, VALUE_FULL },
		{ EIO, VALUE_FAILED },
		{ ECANCELED, VALUE_FAILED },
	};

	EACH_ROW (i, rows)
		assert_int_equal(file_status_from_errno(rows[i][0]),
				 rows[i][1]);
}

TEST(only_a_refusal_after_a_lost_connection_becomes_a_failure)
{
	static const enum value_status rows[][2] = {
		{ VALUE_OK, VALUE_OK },
		{ VALUE_FULL, VALUE_FULL },
		{ VALUE_REFUSED, VALUE_FAILED },
		{ VALUE_UNCONFIRMED, VALUE_UNCONFIRMED },
	};

	EACH_ROW (i, rows) {
		assert_int_equal(file_upload_status(rows[i][0], false),
				 rows[i][0]);
		assert_int_equal(file_upload_status(rows[i][0], true),
				 rows[i][1]);
	}
}

TEST(only_time_without_progress_counts)
{
	static const struct {
		enum value_status status;
		bool more, progress;
		int now_ms, deadline_ms;
		bool waits;
	} rows[] = {
		{ VALUE_UNCONFIRMED, true, false, 99, 100, true },
		{ VALUE_UNCONFIRMED, true, false, 100, 100, false },
		{ VALUE_UNCONFIRMED, true, true, 150, 210, true },
		{ VALUE_OK, true, false, 500, 100, true },
		{ VALUE_OK, false, false, 50, 100, false },
		{ VALUE_FULL, false, true, 50, 110, false },
	};

	EACH_ROW (i, rows) {
		struct msg_value_reply m = { .status = rows[i].status,
					     .more = rows[i].more,
					     .progress = rows[i].progress };
		int64_t deadline_ms = 100;

		assert_int_equal(file_keeps_waiting(&m, rows[i].now_ms, 60,
						    &deadline_ms),
				 rows[i].waits);
		assert_int_equal(deadline_ms, rows[i].deadline_ms);
	}
}
