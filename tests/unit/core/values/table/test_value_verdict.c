#include "core/values/table/value_verdict.h"

#include "test.h"

#define WAITS (-1)
#define OUTLOOK(table, exchange, company, disk)                              \
	{ TABLE_##table, EXCHANGE_##exchange, VALUES_##company, DISK_##disk, \
	  .taken = 0 }

static int read_status(const struct value_outlook *o, enum value_action action,
		       bool found, bool expired)
{
	struct value_result r;

	return value_judge_read(o, action, found, expired, &r) ? (int)r.status
							       : WAITS;
}

TEST(a_miss_and_a_list_need_a_table_that_lacks_nothing)
{
	static const struct {
		struct value_outlook o;
		int list, machines;
	} rows[] = {
		{ OUTLOOK(COMPLETE, DONE, SHARED, WORKING), VALUE_OK,
		  VALUE_OK },
		{ OUTLOOK(COMPLETE, DONE, CUT_OFF, FAILING), VALUE_OK,
		  VALUE_OK },
		{ OUTLOOK(COMPLETE, NONE, CUT_OFF, WORKING), VALUE_OK,
		  VALUE_OK },
		{ OUTLOOK(COMPLETE, NONE, ALONE, FAILING), WAITS, WAITS },
		{ OUTLOOK(COMPLETE, STARTING, CUT_OFF, WORKING), WAITS, WAITS },
		{ OUTLOOK(COMPLETE, RUNNING, SHARED, WORKING), WAITS, WAITS },
		{ OUTLOOK(COMPLETE, JOINING, CUT_OFF, WORKING), WAITS, WAITS },
		{ OUTLOOK(INCOMPLETE, NONE, ALONE, NONE), VALUE_OK, VALUE_OK },
		{ OUTLOOK(INCOMPLETE, NONE, SINGLE, WORKING), WAITS, WAITS },
		{ OUTLOOK(INCOMPLETE, DONE, ALONE, FAILING), WAITS, WAITS },
		{ OUTLOOK(INCOMPLETE, DONE, SHARED, WORKING), WAITS, WAITS },
		{ OUTLOOK(REFUSED, NONE, ALONE, WORKING), WAITS, WAITS },
		{ OUTLOOK(REFUSED, DONE, SHARED, WORKING), WAITS, VALUE_OK },
		{ OUTLOOK(REFUSING, DONE, SHARED, WORKING), VALUE_UNKNOWN,
		  VALUE_OK },
		{ OUTLOOK(REFUSING, RUNNING, SHARED, WORKING), VALUE_UNKNOWN,
		  WAITS },
	};

	EACH_ROW (i, rows) {
		const struct value_outlook *o = &rows[i].o;
		bool knows = rows[i].list == VALUE_OK;

		assert_int_equal(read_status(o, VALUE_LIST, false, false),
				 rows[i].list);
		assert_int_equal(read_status(o, VALUE_MACHINES, false, false),
				 rows[i].machines);
		assert_int_equal(read_status(o, VALUE_GET, false, false),
				 knows ? VALUE_MISSING : rows[i].list);
		assert_int_equal(read_status(o, VALUE_GET, false, true),
				 knows ? VALUE_MISSING : VALUE_UNKNOWN);
	}
}

TEST(a_hit_waits_only_for_the_start_and_is_stale_after_a_refusal)
{
	struct value_outlook o =
		OUTLOOK(INCOMPLETE, STARTING, CUT_OFF, WORKING);
	struct value_result r;

	assert_int_equal(read_status(&o, VALUE_GET, true, false), WAITS);
	assert_int_equal(read_status(&o, VALUE_GET, true, true), VALUE_OK);
	o.exchange = EXCHANGE_RUNNING;
	for (int table = TABLE_INCOMPLETE; table <= TABLE_REFUSING; table++) {
		o.table = (enum table_state)table;
		assert_true(value_judge_read(&o, VALUE_GET, true, false, &r));
		assert_int_equal(r.status, VALUE_OK);
		assert_int_equal(r.stale, table == TABLE_REFUSED ||
						  table == TABLE_REFUSING);
	}
}

TEST(a_read_that_ends_before_the_first_values_warns)
{
	static const struct {
		struct value_outlook o;
		bool catching_up, warns;
		int list;
	} rows[] = {
		{ OUTLOOK(COMPLETE, STARTING, CUT_OFF, WORKING), false, true,
		  VALUE_UNKNOWN },
		{ OUTLOOK(COMPLETE, JOINING, CUT_OFF, WORKING), false, true,
		  VALUE_OK },
		{ OUTLOOK(COMPLETE, JOINING, SHARED, WORKING), true, true,
		  VALUE_UNKNOWN },
		{ OUTLOOK(COMPLETE, JOINING, CUT_OFF, FAILING), false, true,
		  VALUE_UNKNOWN },
		{ OUTLOOK(INCOMPLETE, JOINING, CUT_OFF, WORKING), false, true,
		  VALUE_UNKNOWN },
		{ OUTLOOK(COMPLETE, NONE, CUT_OFF, WORKING), false, false,
		  VALUE_OK },
		{ OUTLOOK(COMPLETE, DONE, SHARED, WORKING), true, false,
		  VALUE_OK },
	};

	EACH_ROW (i, rows) {
		struct value_outlook o = rows[i].o;
		struct value_result r;

		o.catching_up = rows[i].catching_up;
		assert_int_equal(read_status(&o, VALUE_GET, true, false),
				 rows[i].warns ? WAITS : VALUE_OK);
		assert_true(value_judge_read(&o, VALUE_GET, true, true, &r));
		assert_int_equal(r.status, VALUE_OK);
		assert_int_equal(*r.reason != '\0', rows[i].warns);
		assert_true(value_judge_read(&o, VALUE_LIST, false, true, &r));
		assert_int_equal(r.status, rows[i].list);
		assert_int_equal(*r.reason != '\0', rows[i].warns);
	}
}

TEST(a_write_begins_only_if_something_can_acknowledge_it)
{
	static const struct {
		struct value_outlook o;
		bool may;
	} rows[] = {
		{ OUTLOOK(COMPLETE, STARTING, SHARED, WORKING), false },
		{ OUTLOOK(COMPLETE, JOINING, CUT_OFF, WORKING), true },
		{ OUTLOOK(INCOMPLETE, NONE, CUT_OFF, WORKING), true },
		{ OUTLOOK(COMPLETE, NONE, CUT_OFF, NONE), false },
		{ OUTLOOK(COMPLETE, NONE, SINGLE, NONE), true },
		{ OUTLOOK(COMPLETE, NONE, ALONE, NONE), true },
		{ OUTLOOK(COMPLETE, NONE, ALONE, FAILING), false },
		{ OUTLOOK(COMPLETE, RUNNING, SHARED, FAILING), true },
	};

	EACH_ROW (i, rows)
		assert_int_equal(value_may_write(&rows[i].o), rows[i].may);
}

TEST(a_write_is_acknowledged_by_a_neighbor_or_by_the_disk)
{
	enum { HELD = 1, COMMITTED = 2, SYNCED = 4, OLD = 8, OUTAGE = 16 };
	static const struct {
		enum value_company company;
		enum disk_state disk;
		unsigned facts;
		enum write_verdict verdict;
		bool queued;
	} rows[] = {
		{ VALUES_SHARED, DISK_WORKING, HELD | COMMITTED,
		  WRITE_ACKNOWLEDGED, false },
		{ VALUES_SHARED, DISK_WORKING, HELD, WRITE_NEEDS_SYNC, false },
		{ VALUES_SHARED, DISK_WORKING, HELD | COMMITTED | OUTAGE,
		  WRITE_ACKNOWLEDGED, true },
		{ VALUES_SINGLE, DISK_WORKING, SYNCED | OUTAGE,
		  WRITE_ACKNOWLEDGED, false },
		{ VALUES_SHARED, DISK_WORKING, COMMITTED | SYNCED, WRITE_WAITS,
		  true },
		{ VALUES_SHARED, DISK_WORKING, COMMITTED | OLD,
		  WRITE_NEEDS_SYNC, true },
		{ VALUES_SHARED, DISK_WORKING, SYNCED | OLD, WRITE_ACKNOWLEDGED,
		  true },
		{ VALUES_CUT_OFF, DISK_WORKING, COMMITTED, WRITE_NEEDS_SYNC,
		  true },
		{ VALUES_SINGLE, DISK_WORKING, COMMITTED, WRITE_NEEDS_SYNC,
		  false },
		{ VALUES_ALONE, DISK_WORKING, COMMITTED, WRITE_ACKNOWLEDGED,
		  false },
		{ VALUES_ALONE, DISK_WORKING, 0, WRITE_NEEDS_SYNC, false },
		{ VALUES_ALONE, DISK_FAILING, COMMITTED | SYNCED, WRITE_WAITS,
		  false },
		{ VALUES_SHARED, DISK_FAILING, HELD, WRITE_ACKNOWLEDGED,
		  false },
		{ VALUES_SHARED, DISK_NONE, OLD, WRITE_WAITS, false },
		{ VALUES_SHARED, DISK_NONE, HELD, WRITE_ACKNOWLEDGED, false },
		{ VALUES_SINGLE, DISK_NONE, 0, WRITE_ACKNOWLEDGED, false },
	};

	EACH_ROW (i, rows) {
		unsigned facts = rows[i].facts;
		struct value_outlook o = { .company = rows[i].company,
					   .disk = rows[i].disk,
					   .outage = (facts & OUTAGE) != 0,
					   .taken = facts & HELD ? 5 : 4 };
		struct pending_write w = { 5,
					   VALUE_PATIENCE_MS - !(facts & OLD),
					   (facts & COMMITTED) != 0,
					   .synced = (facts & SYNCED) != 0 };
		struct value_result r = { VALUE_OK };

		assert_int_equal(value_judge_write(&o, &w, &r),
				 rows[i].verdict);
		assert_int_equal(r.queued, rows[i].queued);
		assert_int_equal(r.unsaved, o.disk == DISK_FAILING);
	}
}

TEST(a_distant_neighbor_gets_longer_but_leaves_time_for_the_disk)
{
	static const struct {
		int64_t age_ms, left_ms;
		enum write_verdict verdict;
	} rows[] = {
		{ 999, 1, WRITE_WAITS },
		{ 1000, 1000, WRITE_NEEDS_SYNC },
		{ 1000, 1001, WRITE_WAITS },
		{ 3999, 9000, WRITE_WAITS },
		{ 4000, 9000, WRITE_NEEDS_SYNC },
	};

	EACH_ROW (i, rows) {
		struct value_outlook o = { .company = VALUES_SHARED,
					   .disk = DISK_WORKING };
		struct pending_write w = { 1, rows[i].age_ms, .far_ms = 3000,
					   .left_ms = rows[i].left_ms };
		struct value_result r = { VALUE_OK };

		assert_int_equal(value_judge_write(&o, &w, &r),
				 rows[i].verdict);
	}
}

TEST(a_doubt_turns_a_miss_into_unknown_and_gives_other_reads_a_warning)
{
	static const struct {
		enum value_action action;
		bool found, expired;
		int status;
	} rows[] = {
		{ VALUE_GET, false, false, WAITS },
		{ VALUE_GET, false, true, VALUE_UNKNOWN },
		{ VALUE_GET, true, false, VALUE_OK },
		{ VALUE_LIST, false, false, VALUE_OK },
		{ VALUE_FOLLOW, false, false, VALUE_OK },
	};

	EACH_ROW (i, rows) {
		struct value_outlook o =
			OUTLOOK(COMPLETE, DONE, SHARED, WORKING);
		struct value_result r;

		o.doubted = true;
		assert_int_equal(read_status(&o, rows[i].action, rows[i].found,
					     rows[i].expired),
				 rows[i].status);
		if (value_judge_read(&o, rows[i].action, rows[i].found,
				     rows[i].expired, &r))
			assert_contains(r.reason, "signature");
	}
}

TEST(a_doubt_does_not_hide_that_the_table_is_incomplete)
{
	struct value_outlook o = OUTLOOK(REFUSING, DONE, SHARED, WORKING);
	struct value_result r;

	o.doubted = true;
	assert_true(value_judge_read(&o, VALUE_GET, false, false, &r));
	assert_int_equal(r.status, VALUE_UNKNOWN);
	assert_contains(r.reason, "max_values");
}

TEST(a_table_that_is_or_was_an_edges_never_completes_alone)
{
	struct value_outlook o = OUTLOOK(INCOMPLETE, NONE, ALONE, WORKING);

	o.partial = true;
	assert_false(value_completes_alone(&o));
}

TEST(an_incomplete_table_in_a_network_with_edges_names_the_remedy)
{
	static const struct {
		bool on_edge, partial;
		enum value_company company;
		const char *reason;
	} rows[] = {
		{ false, false, VALUES_CUT_OFF, " to complete'" },
		{ false, true, VALUES_SHARED, "it was an edge" },
		{ true, true, VALUES_SHARED, "table is incomplete too" },
		{ true, true, VALUES_CUT_OFF, "no link to a full member" },
	};

	EACH_ROW (i, rows) {
		struct value_outlook o = { .exchange = EXCHANGE_DONE,
					   .company = rows[i].company,
					   .missing = "shop1",
					   .presence = PRESENCE_EDGE,
					   .on_edge = rows[i].on_edge,
					   .partial = rows[i].partial };
		struct value_result r;

		assert_true(value_judge_read(&o, VALUE_LIST, false, true, &r));
		assert_int_equal(r.status, VALUE_UNKNOWN);
		assert_contains(r.reason, rows[i].reason);
	}
}

TEST(a_list_of_newer_values_needs_an_edge_that_has_compared)
{
	static const struct {
		struct value_outlook o;
		bool waits;
		const char *reason;
	} rows[] = {
		{ { .on_edge = true, .compared = true }, false, "" },
		{ { .table = TABLE_COMPLETE }, false, "only on an edge" },
		{ { TABLE_REFUSED, .on_edge = true }, false, "did not fit" },
		{ { .links = 1, .on_edge = true }, true, "still going on" },
		{ { .on_edge = true }, true, "no link" },
	};

	EACH_ROW (i, rows) {
		struct value_result r;

		assert_int_equal(value_judge_newer(&rows[i].o, false, &r),
				 !rows[i].waits);
		assert_true(value_judge_newer(&rows[i].o, true, &r));
		assert_int_equal(r.status, i == 0 ? VALUE_OK : VALUE_FAILED);
		assert_contains(r.reason, rows[i].reason);
	}
}

/* The full member acknowledges only the keys that an edge may write. */
TEST(a_write_from_before_a_conversion_counts_as_queued)
{
	struct value_outlook o = OUTLOOK(COMPLETE, DONE, SHARED, WORKING);
	struct pending_write w = { 1, VALUE_PATIENCE_MS, .synced = true };
	struct value_result r;

	o.taken = 1;
	for (unsigned facts = 0; facts < 4; facts++) {
		o.on_edge = facts & 1;
		w.by_full_member = facts & 2;
		assert_int_equal(value_judge_write(&o, &w, &r),
				 WRITE_ACKNOWLEDGED);
		assert_int_equal(r.queued, facts == 3);
	}
}
