/* When a daemon writes the record of its machine (R26). test_exchange.c shows
 * when it looks. */
#include "core/values/enroll.h"

#include "records.h"
#include "scarce.h"

#include "wire/machine.h"

#define STARTED 5000

struct daemon {
	struct config_peer config;
	struct identity self;
	struct addr checked;
};

static struct value_table table;
static struct daemon d;

static struct daemon daemon_at(uint8_t host, uint64_t incarnation)
{
	return (struct daemon){
		.config = { .about = { "web", "role=a" }, .remember = true },
		.self = { incarnation,
			  { .ip = { 10, 0, 0, host },
			    .port = 4000,
			    .family = ADDR_V4 } },
	};
}

static int set_up(void **state)
{
	(void)state;
	table = (struct value_table){ 0 };
	d = daemon_at(1, STARTED);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	table_free(&table);
	return 0;
}

#define ENROLL_TEST(name) TEST_WITH(name, set_up, tear_down)

static bool writes(struct daemon *who)
{
	uint64_t serial = table.serial;

	enroll(&table, &who->config, &who->self, &who->checked);
	return table.serial != serial;
}

/* Checks the record of "web"; `data` is NULL for a deletion. */
static void expect(uint64_t version, const char *data)
{
	struct record r = found_record(&table, "$web");

	assert_true(records_are_valid(r.encoded));
	assert_int_equal(r.version, version);
	assert_int_equal(r.deleted, data == NULL);
	assert_text((struct plain_text){ (const char *)r.data.at, r.data.n },
		    data != NULL ? data : "");
}

static void receive(uint64_t version, size_t size)
{
	assert_int_equal(
		merge_record(&table, "$web", version, size, TABLE_UNLIMITED),
		ERR_OK);
}

ENROLL_TEST(writes_once_and_not_again_after_a_restart)
{
	assert_true(writes(&d));
	assert_false(writes(&d));
	d = daemon_at(1, STARTED + 100);
	assert_false(writes(&d));
	expect(STARTED, "10.0.0.1:4000 role=a " SEEDPEER_VERSION);
	assert_int_equal(table.written, 0); /* nobody waits for it */
}

ENROLL_TEST(writes_at_a_start_with_other_tags)
{
	assert_true(writes(&d));
	d = daemon_at(1, STARTED + 100);
	strcpy(d.config.about.tags, "role=b");
	assert_true(writes(&d));
	expect(STARTED + 100, "10.0.0.1:4000 role=b " SEEDPEER_VERSION);
}

ENROLL_TEST(writes_after_each_change_of_its_address)
{
	assert_true(writes(&d));
	d.self.addr.port++;
	assert_true(writes(&d));
	expect(STARTED + 1, "10.0.0.1:4001 role=a " SEEDPEER_VERSION);
	d.self.addr.port--;
	assert_true(writes(&d));
	expect(STARTED + 2, "10.0.0.1:4000 role=a " SEEDPEER_VERSION);
}

ENROLL_TEST(clones_do_not_overwrite_each_other)
{
	struct daemon clone = daemon_at(2, STARTED + 100);

	assert_true(writes(&d));
	assert_true(writes(&clone));
	assert_false(writes(&d));
	assert_false(writes(&clone));
	expect(STARTED + 100, "10.0.0.2:4000 role=a " SEEDPEER_VERSION);
	receive(9000, DELETED);
	assert_true(writes(&d));
	assert_false(writes(&clone));
	assert_false(writes(&d));
}

ENROLL_TEST(writes_again_after_each_deletion)
{
	assert_true(writes(&d));
	for (uint64_t version = 6000; version < 9000; version += 1000) {
		receive(version, DELETED);
		assert_int_equal(table.machines, 0);
		assert_true(writes(&d));
		expect(version + 1, "10.0.0.1:4000 role=a " SEEDPEER_VERSION);
		assert_int_equal(table.machines, 1);
	}
}

ENROLL_TEST(without_remember_it_leaves_no_mark)
{
	d.config.remember = false;
	assert_false(writes(&d));
	assert_int_equal(table.bytes, 0);
}

ENROLL_TEST(without_remember_it_deletes_only_an_earlier_record)
{
	struct daemon clone = daemon_at(2, STARTED);

	receive(100, 5);
	d.config.remember = false;
	assert_true(writes(&d));
	assert_false(writes(&d));
	expect(STARTED, NULL);
	assert_true(writes(&clone));
	assert_false(writes(&d));
}

ENROLL_TEST(replaces_its_record_although_its_clock_is_behind)
{
	receive(STARTED + 86400000, 5);
	assert_true(writes(&d));
	expect(STARTED + 86400001, "10.0.0.1:4000 role=a " SEEDPEER_VERSION);
}

ENROLL_TEST(writes_no_version_that_neighbors_would_reject)
{
	receive(SEQ_MAX - 1, DELETED);
	assert_true(writes(&d));
	expect(SEQ_MAX, "10.0.0.1:4000 role=a " SEEDPEER_VERSION);
	table_free(&table);
	table = (struct value_table){ 0 };
	receive(SEQ_MAX, DELETED);
	assert_false(writes(&d));
}

ENROLL_TEST(writes_a_valid_record_for_a_name_beyond_ascii)
{
	struct record r;

	strcpy(d.config.about.name, "küche-服务器");
	assert_true(writes(&d));
	r = found_record(&table, "$küche-服务器");
	assert_true(records_are_valid(r.encoded));
	assert_true(machine_is_known(r.encoded, "küche-服务器"));
}

ENROLL_TEST(tries_again_after_a_failed_allocation)
{
	for (long n = 0;; n++) {
		bool written;

		d = daemon_at(1, STARTED);
		scarce_after(n, true);
		written = writes(&d);
		if (scarce_end() == 0) {
			assert_true(written);
			assert_compare(n, >, 0);
			return;
		}
		assert_true(written || writes(&d));
		expect(STARTED, "10.0.0.1:4000 role=a " SEEDPEER_VERSION);
		table_free(&table);
		table = (struct value_table){ 0 };
	}
}
