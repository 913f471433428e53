/* Which machines a seed remembers. */
#include "core/tables/machine_list.h"

#include "base/edge.h"
#include "test.h"

#include <stdio.h>

static struct member_record machine(unsigned name, uint16_t port)
{
	struct member_record m = {
		.id = { 1, { .ip = { 10 }, .port = port, .family = ADDR_V4 } }
	};

	snprintf(m.about, sizeof m.about, "m%u " MACHINE_SIGNS, name);
	return m;
}

static struct machine_list list_of(uint16_t count)
{
	struct machine_list l = { 0 };

	for (uint16_t i = 1; i <= count; i++) {
		struct member_record m = machine(i, i);

		machine_list_put(&l, &m);
	}
	return l;
}

TEST(a_machine_replaces_those_with_its_name_or_address)
{
	struct machine_list l = list_of(3);
	struct member_record m = machine(1, 2);

	machine_list_put(&l, &m);
	assert_int_equal(l.n, 2);
	assert_int_equal(l.v[0].id.addr.port, 3);
	assert_string_equal(l.v[1].about, m.about);
}

TEST(a_full_list_drops_the_oldest)
{
	struct machine_list l = list_of(MACHINES_MAX + 1);

	assert_int_equal(l.n, MACHINES_MAX);
	assert_int_equal(l.v[0].id.addr.port, 2);
	assert_int_equal(l.v[l.n - 1].id.addr.port, MACHINES_MAX + 1);
}

TEST(a_merge_replaces_nothing)
{
	struct machine_list two = list_of(2), full = list_of(MACHINES_MAX);
	struct member_record moved = machine(1, 99), renamed = machine(99, 1),
			     other = machine(99, 99);

	machine_list_merge(&two, &moved);
	machine_list_merge(&two, &renamed);
	machine_list_merge(&full, &other);
	assert_int_equal(two.changes, 2);
	assert_int_equal(full.changes, MACHINES_MAX);
}

static struct member_record edge(unsigned name)
{
	struct member_record m = machine(name, 0);

	m.id.addr = edge_address(&(struct edge_id){ { (uint8_t)name } });
	return m;
}

static bool has(const struct machine_list *l, struct member_record m)
{
	return machine_list_has(l, "", &m.id.addr);
}

TEST(edges_and_full_members_do_not_crowd_each_other_out)
{
	struct machine_list l = list_of(MACHINES_MAX);
	struct member_record m;

	for (unsigned i = 100; i < 200; i++) {
		m = edge(i);
		machine_list_put(&l, &m);
	}
	assert_false(has(&l, machine(MACHINE_EDGES_MAX, MACHINE_EDGES_MAX)));
	assert_true(has(&l, machine(5, 5)));
	assert_false(has(&l, edge(195)));
	for (uint16_t i = 300; i < 400; i++) {
		m = machine(i, i);
		machine_list_put(&l, &m);
	}
	assert_true(has(&l, edge(196)));
	assert_true(has(&l, edge(199)));
}

TEST(renewals_and_merges_add_edges_only_up_to_their_share)
{
	struct machine_list l = list_of(2);
	struct member_record m;

	for (unsigned i = 0; i < 20; i++) {
		m = edge(100 + i / 2);
		machine_list_renew_edge(&l, &m);
	}
	machine_list_merge(&l, &m);
	assert_int_equal(l.changes, 2 + MACHINE_EDGES_MAX);
	m = machine(3, 3);
	machine_list_merge(&l, &m);
	assert_true(has(&l, m));
	m = edge(1); /* a full member has become an edge */
	machine_list_renew_edge(&l, &m);
	assert_true(has(&l, m));
	assert_false(has(&l, machine(1, 1)));
}
