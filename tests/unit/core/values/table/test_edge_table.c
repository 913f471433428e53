/* What an edge may have of a table, and may write to it (R35). */
#include "core/values/table/edge_table.h"

#include "records.h"
#include "scarce.h"
#include "wire/machine.h"

#define REPORT "seedpeer.deploy.result.app.shop1"

static struct value_table t;
static struct edge_id shop1, shop2;

static int setup(void **state)
{
	(void)state;
	t = (struct value_table){};
	shop1 = edge_id_of("shop1", 5);
	shop2 = edge_id_of("shop2", 5);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	table_free(&t);
	return 0;
}

#define TABLE_TEST(name) TEST_WITH(name, setup, teardown)

static void put(struct value_table *to, const char *key, uint64_t version,
		size_t size)
{
	assert_int_equal(merge_record(to, key, version, size, TABLE_UNLIMITED),
			 ERR_OK);
}

static void add_machine(struct buf *b, const char *key, struct addr address,
			const char *tags)
{
	SCOPED_BUF data = {};

	buf_reset(b);
	buf_fmt(&data, "%s %s", addr_text(&address).s, tags);
	record_add(b, &(struct record){ .key = text_of(key),
					.data = bytes_of(&data),
					.version = t.serial + 1 });
}

static void put_machine(const char *key, struct addr address)
{
	SCOPED_BUF b = {};
	struct record r;
	struct value *v;

	add_machine(&b, key, address, "");
	r = first_record(bytes_of(&b));
	assert_int_equal(table_merge(&t, &r, TABLE_UNLIMITED, &v), ERR_OK);
}

static enum edge_write judge(const char *key, uint64_t version, size_t size)
{
	SCOPED_BUF b = {};

	add_record(&b, key, version, size);
	return table_judge_edge_write(&t, &shop1, bytes_of(&b));
}

static bool hashes_equal(struct hash a, struct hash b)
{
	return memcmp(&a, &b, sizeof a) == 0;
}

static void expect_sums_for_shop1(const struct value_table *expected)
{
	static struct table_sums sums;

	table_sums_for_edge(&t, &shop1, &sums);
	assert_memory_equal(&sums, &expected->sums, sizeof sums);
	assert_true(hashes_equal(table_checksum_for_edge(&t, &shop1),
				 table_checksum(expected)));
}

TABLE_TEST(the_sums_for_an_edge_are_those_of_a_table_with_only_its_keys)
{
	static const struct {
		const char *key;
		bool gets;
	} rows[] = {
		{ "price", true },
		{ "$shop2", true },
		{ "seedpeer.edge.shop2.pin", false },
		{ "seedpeer.deploy.agent.shop2", false },
		{ "file~seedpeer.edge.shop2.cert", false },
		{ "seedpeer.edge.shop1.pin", true },
		{ "file~seedpeer.edge.shop1.cert", true },
		{ REPORT, true },
	};
	static struct value_table own;

	for (uint64_t version = 1; version <= 3; version++) {
		EACH_ROW (i, rows) {
			size_t size = version == 2 ? DELETED : i;

			put(&t, rows[i].key, version, size);
			if (rows[i].gets)
				put(&own, rows[i].key, version, size);
			expect_sums_for_shop1(&own);
		}
	}
	table_free(&own);
}

TABLE_TEST(applied_omits_what_may_differ_on_an_edge)
{
	struct hash before;

	put(&t, "price", 1, 1);
	put_machine("$alpha", addr_relayed(shop2.b, 4000));
	put(&t, REPORT, 1, 1);
	before = table_checksum(&t);
	put(&t, "seedpeer.edge.shop1.pin", 1, 1);
	assert_true(hashes_equal(table_applied_checksum(&t), before));

	put_machine("$shop1", edge_address(&shop1));
	put(&t, "file~seedpeer.deploy.content.app.1", 1, 1);
	assert_int_equal(t.edges, 1);
	assert_true(hashes_equal(table_applied_checksum(&t),
				 table_find(&t, text_of("price"))->id));
	put(&t, "$shop1", 100, DELETED);
	assert_int_equal(t.edges, 0);
}

TABLE_TEST(an_edge_writes_only_its_own_keys_even_if_they_would_lose)
{
	put(&t, "price", 9, 1);
	put(&t, REPORT, 9, 1);
	assert_int_equal(judge(REPORT, 10, 1), EDGE_WRITE_ALLOWED);
	assert_int_equal(judge(REPORT, 1, 1), EDGE_WRITE_ALLOWED);
	assert_int_equal(judge("$shop1", 1, DELETED), EDGE_WRITE_ALLOWED);
	assert_int_equal(judge("price", 1, 1), EDGE_WRITE_NOT_OWN);
	assert_int_equal(judge("$shop2", 1, DELETED), EDGE_WRITE_NOT_OWN);
	assert_int_equal(judge("seedpeer.edge.shop1.pin", 1, 1),
			 EDGE_WRITE_NOT_OWN);
}

TABLE_TEST(a_machine_record_is_small_and_has_the_edges_own_address)
{
	char padded[sizeof(struct machine_data)] = "a=b ";
	SCOPED_BUF b = {};

	add_machine(&b, "$shop1", edge_address(&shop1), "role=shop");
	assert_int_equal(table_judge_edge_write(&t, &shop1, bytes_of(&b)),
			 EDGE_WRITE_ALLOWED);
	add_machine(&b, "$shop1", edge_address(&shop2), "role=shop");
	assert_int_equal(table_judge_edge_write(&t, &shop1, bytes_of(&b)),
			 EDGE_WRITE_NOT_OWN);
	add_machine(&b, "$shop1", edge_address(&shop1), "no-value");
	assert_int_equal(table_judge_edge_write(&t, &shop1, bytes_of(&b)),
			 EDGE_WRITE_NOT_OWN);
	memset(padded + 4, 'x', sizeof padded - 5);
	add_machine(&b, "$shop1", edge_address(&shop1), padded);
	assert_int_equal(table_judge_edge_write(&t, &shop1, bytes_of(&b)),
			 EDGE_WRITE_NOT_OWN);
}

TABLE_TEST(an_edges_report_from_the_future_shows_no_wrong_clock)
{
	put(&t, REPORT, 5, 1);
	assert_int_equal(t.newest, 5);
	put_machine("$shop1", edge_address(&shop1));
	put(&t, REPORT, 9, 1);
	assert_int_equal(t.newest, 5);
	put(&t, "seedpeer.edge.shop1.pin", 7, 1);
	assert_int_equal(t.newest, 7);
}

TABLE_TEST(a_high_version_rises_only_in_steps)
{
	const uint64_t high = EDGE_FREE_VERSIONS;

	assert_int_equal(judge(REPORT, high - 1, 1), EDGE_WRITE_ALLOWED);
	assert_int_equal(judge(REPORT, high, 1), EDGE_WRITE_TOO_FAR_AHEAD);
	put(&t, REPORT, high + 5, 1);
	assert_int_equal(judge(REPORT, high, 1), EDGE_WRITE_ALLOWED);
	assert_int_equal(judge(REPORT, high + 5 + EDGE_VERSION_STEP, 1),
			 EDGE_WRITE_ALLOWED);
	assert_int_equal(judge(REPORT, high + 6 + EDGE_VERSION_STEP, 1),
			 EDGE_WRITE_TOO_FAR_AHEAD);
}

static size_t cost_of(const char *key, size_t size)
{
	return RECORD_HEAD_BYTES + strlen(key) + 1 + size + VALUE_OVERHEAD;
}

TABLE_TEST(own_records_and_deletions_take_at_most_a_mebibyte)
{
	size_t left = EDGE_OWN_BYTES_MAX - cost_of(REPORT, 0);
	SCOPED_BUF two = {};
	char key[64];

	put(&t, "seedpeer.edge.shop1.large", 1, VALUE_MAX);
	put(&t, "seedpeer.deploy.agent.shop2", 1, VALUE_MAX);
	for (int i = 0; i < 18; i++) {
		(void)snprintf(key, sizeof key, KEY_HAD "%d.shop1", i);
		put(&t, key, 1, i == 0 ? DELETED : 60000);
		left -= cost_of(key, i == 0 ? 0 : 60000);
	}
	assert_int_equal(judge(REPORT, 1, left), EDGE_WRITE_ALLOWED);
	assert_int_equal(judge(REPORT, 1, left + 1), EDGE_WRITE_TOO_LARGE);
	add_record(&two, REPORT, 1, left);
	add_record(&two, KEY_AGENT "shop1", 1, DELETED);
	assert_int_equal(table_judge_edge_write(&t, &shop1, bytes_of(&two)),
			 EDGE_WRITE_TOO_LARGE);

	/* Beyond the limit, a record may still keep its size or shrink. */
	put(&t, REPORT, 1, left + 9);
	assert_int_equal(judge(REPORT, 2, left + 9), EDGE_WRITE_ALLOWED);
	assert_int_equal(judge(REPORT, 2, left + 10), EDGE_WRITE_TOO_LARGE);
}

TABLE_TEST(an_erased_key_is_in_no_checksum_and_any_record_restores_it)
{
	static struct value_table own;
	const char *pin = "file~seedpeer.edge.shop2.pin";

	put(&t, pin, 5, 8);
	put(&t, REPORT, 5, 8);
	put(&own, REPORT, 5, 8);
	assert_false(table_must_erase(&t, table_at(&t, 0)));
	table_set_role(&t, &shop1);
	assert_true(t.has_foreign_keys);
	assert_true(table_must_erase(&t, table_at(&t, 0)));
	assert_false(table_must_erase(&t, table_at(&t, 1)));

	assert_int_equal(table_erase(&t, 0), ERR_OK);
	assert_false(table_must_erase(&t, table_at(&t, 0)));
	assert_true(found_record(&t, pin).deleted);
	assert_memory_equal(&t.sums, &own.sums, sizeof t.sums);

	t.has_foreign_keys = false;
	put(&t, "price", 1, 1);
	assert_false(t.has_foreign_keys);
	put(&t, pin, 1, 8);
	assert_true(t.has_foreign_keys);
	assert_true(table_must_erase(&t, table_at(&t, 0)));
	table_free(&own);
}

TABLE_TEST(a_former_edges_table_is_incomplete_and_has_no_flags)
{
	put(&t, "price", 1, 1);
	table_set_complete(&t);
	table_set_role(&t, &shop1);
	assert_true(t.complete && t.partial);
	table_set_newer(&t, table_at(&t, 0), true);

	table_set_role(&t, nullptr);
	assert_true(!t.complete && t.partial && !t.on_edge);
	assert_false(table_at(&t, 0)->newer);
	table_set_complete(&t);
	assert_false(t.partial);
}

TABLE_TEST(without_memory_a_private_key_is_stored_wholly_or_not_at_all)
{
	static struct value_table none;
	SCOPED_BUF b = {};
	struct record r;
	struct value *v;
	enum err e = ERR_NOMEM;

	add_record(&b, REPORT, 1, 1);
	r = first_record(bytes_of(&b));
	for (long n = 0; e != ERR_OK; n++) {
		table_free(&t);
		t = (struct value_table){};
		scarce_after(n, false);
		e = table_merge(&t, &r, TABLE_UNLIMITED, &v);
		assert_int_equal(scarce_end() > 0, e == ERR_NOMEM);
		expect_sums_for_shop1(e == ERR_OK ? &t : &none);
	}
}
