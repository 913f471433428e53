#include "base/err.h"

#include "test.h"

TEST(names_every_error)
{
	assert_string_equal(err_text(ERR_OK), "no error");
	assert_string_equal(err_text(ERR_SYNTAX), "malformed");
	assert_string_equal(err_text(ERR_SYSTEM), "system error");
}

TEST(has_a_text_for_no_error_of_ours)
{
	assert_string_equal(err_text((enum err)(ERR_READ_ONLY + 1)),
			    "unknown error");
	assert_string_equal(err_text((enum err) - 1), "unknown error");
}
