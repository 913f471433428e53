#include "engine/gateway/rpc_request.h"
#include "peer/verdict.h"

#include "test.h"

TEST(the_status_of_post_says_whether_to_post_again)
{
	static const int rows[][4] = {
		{ RPC_OK, false, RPC_OK, 0 },
		{ RPC_OK, true, RPC_OK, 1 },
		{ RPC_OK, true, RPC_UNAVAILABLE, 1 },
		{ RPC_INVALID, false, RPC_OK, 1 },
		{ RPC_REFUSED, false, RPC_OK, 1 },
		{ RPC_UNSUPPORTED, false, RPC_OK, 1 },
		{ RPC_TOO_LARGE, false, RPC_OK, 1 },
		{ RPC_FULL, false, RPC_OK, 1 },
		{ RPC_OK, false, RPC_UNAVAILABLE, 3 },
		{ RPC_OK, false, RPC_MISSING, 3 },
		{ RPC_UNAVAILABLE, false, RPC_OK, 69 },
		{ RPC_UNCONFIRMED, true, RPC_OK, 69 },
	};

	EACH_ROW (i, rows)
		assert_int_equal(
			post_exit_status(rows[i][0], rows[i][1], rows[i][2]),
			rows[i][3]);
}

TEST(an_old_daemon_is_told_from_a_refusal)
{
	char call[] = "later\n1\n";
	struct rpc_request q;

	assert_true(
		rpc_is_unknown_call(RPC_INVALID, rpc_request_parse(call, &q)));
	assert_true(rpc_is_unknown_call(2, "unknown command"));
	assert_false(rpc_is_unknown_call(1, "out of memory\n"));
	assert_false(rpc_is_unknown_call(RPC_INVALID, RPC_POST_USAGE));
	assert_false(rpc_is_unknown_call(RPC_FULL, ""));
	assert_false(rpc_is_unknown_call(RPC_OK, ""));
}
