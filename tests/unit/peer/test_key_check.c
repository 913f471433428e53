#include "peer/setup/key_check.h"

#include "test.h"

TEST(what_join_does_with_a_key)
{
	static const struct {
		struct key_facts facts;
		enum key_verdict verdict;
	} rows[] = {
		/* A new machine, or the same key. */
		{ { .file = { 0, 0, 0 } }, KEY_FITS },
		{ { .file = { 1, 2, 0 } }, KEY_FITS },
		{ { .file = { 0, 1, 0 } }, KEY_OUTDATED },
		/* Another key, without --update. */
		{ { .file = { 3, 0, 0 }, .foreign = true }, KEY_DIFFERS },
		{ { .file = { 0, 3, 0 }, .foreign = true }, KEY_OUTDATED },
		/* With --update: file, own, foreign, revoked, replaces. */
		{ { { 1, 0, 0 }, { 0, 0, 0 }, true, false, true },
		  KEY_REPLACES },
		{ { { 1, 1, 0 }, { 1, 2, 0 }, true, false, true },
		  KEY_REPLACES },
		{ { { 0, 0, 0 }, { 0, 3, 0 }, true, false, true },
		  KEY_DIFFERS },
		{ { { 1, 2, 0 }, { 0, 0, 0 }, true, false, true },
		  KEY_DIFFERS },
		{ { { 1, 1, 0 }, { 1, 1, 0 }, true, false, true },
		  KEY_DIFFERS },
		{ { { 3, 0, 0 }, { 1, 0, 0 }, true, false, true },
		  KEY_DIFFERS },
		{ { { 3, 0, 0 }, { 0, 0, 0 }, true, true, true },
		  KEY_OUTDATED },
		/* The file's key is the machine's second one. */
		{ { { 3, 0, 0 }, { 3, 0, 0 }, false, false, true }, KEY_FITS },
		{ { { 3, 0, 0 }, { 0, 3, 0 }, false, false, true },
		  KEY_REPLACES },
	};

	EACH_ROW (i, rows)
		assert_int_equal(key_decide_verdict(&rows[i].facts),
				 rows[i].verdict);
}
