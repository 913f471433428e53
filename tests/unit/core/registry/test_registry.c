#include "core/registry/registry.h"

#include "core/event.h"
#include "scarce.h"
#include "test.h"

#ifdef __GLIBC__
#include <malloc.h>
#endif

#define PERIOD_MS 1000
#define LEASE_MS (3 * PERIOD_MS)

static const struct registry_config usual = { .peers_max = 100000,
					      .period_ms = PERIOD_MS,
					      .lease_periods = 3,
					      .seeds = 3,
					      .rng_seed = 42 };

static struct registry *registry_of(size_t peers_max)
{
	struct registry_config c = usual;
	struct registry *r;

	c.peers_max = peers_max;
	r = registry_new(&c);
	assert_non_null(r);
	return r;
}

/* Peer n has a port of its own; from 60,000 on they are on other hosts. */
static struct identity run(uint32_t n, uint64_t incarnation)
{
	struct identity id = { .incarnation = incarnation,
			       .addr = { .family = ADDR_V4, .ip = { 10 } } };

	id.addr.port = (uint16_t)(1024 + n % 60000);
	n /= 60000;
	id.addr.ip[2] = (uint8_t)(n >> 8);
	id.addr.ip[3] = (uint8_t)n;
	return id;
}

static struct identity run_at(const char *text)
{
	struct identity id = { .incarnation = 1 };

	assert_true(addr_parse(text, strlen(text), &id.addr));
	return id;
}

static enum err put_run(struct registry *r, struct identity id, int64_t now)
{
	struct hash lease = { { 1 } };

	return registry_put(r, &id, &lease, now);
}

/* The first run of peers from .. to - 1. */
static void put(struct registry *r, uint32_t from, uint32_t to, int64_t now)
{
	for (uint32_t i = from; i < to; i++)
		assert_int_equal(put_run(r, run(i, 1), now), ERR_OK);
}

static bool removes(struct registry *r, struct identity id)
{
	return registry_remove(r, &id);
}

static enum err check(struct registry *r, uint32_t n, const struct addr *by)
{
	struct identity id = run(n, 1);

	return registry_verify_begin(r, &id, by, 0);
}

static struct registry_entry entry(struct registry *r, uint32_t n, int64_t now)
{
	struct identity id = run(n, 1);
	struct registry_entry e;

	assert_int_equal(registry_get(r, &id.addr, now, &e), ERR_OK);
	return e;
}

static bool sampled(struct registry *r, uint32_t n)
{
	struct addr out[100];
	struct identity id = run(n, 1);
	size_t got = registry_sample(r, NULL, 0, 100, out);

	for (size_t i = 0; i < got; i++)
		if (addr_equal(&out[i], &id.addr))
			return true;
	return false;
}

/* --- against a table so simple that it is evidently right ---------------- */

#define MODEL 48
#define MODEL_MAX (MODEL - 8)

struct model {
	bool there, verifying, hidden;
	uint64_t incarnation;
	int64_t expires_ms, answered_ms;
	struct hash lease;
};

static size_t model_count(const struct model *m)
{
	size_t n = 0;

	for (int i = 0; i < MODEL; i++)
		n += m[i].there;
	return n;
}

static enum err model_put(struct model *m, size_t count, uint64_t incarnation,
			  const struct hash *lease, int64_t now)
{
	if (!m->there && count == MODEL_MAX)
		return ERR_FULL;
	if (!m->there || m->incarnation != incarnation)
		*m = (struct model){ .answered_ms = -PERIOD_MS };
	m->there = true;
	m->incarnation = incarnation;
	m->lease = *lease;
	m->expires_ms = now + LEASE_MS;
	return ERR_OK;
}

static enum err model_check(struct model *m, int64_t now)
{
	enum err e = m->verifying ? ERR_FULL : ERR_OK;

	m->verifying = true;
	/* Who is trusted no more by the second report is hidden. */
	m->hidden |= now - m->answered_ms >= PERIOD_MS || m->expires_ms <= now;
	return e;
}

/* The check ends, if there is one; true if that removes it. */
static bool model_end(struct model *m, bool alive, int64_t now)
{
	if (!m->verifying)
		return false;
	m->verifying = m->hidden = false;
	m->there = alive;
	m->answered_ms = now;
	if (m->expires_ms <= now)
		m->expires_ms = now + LEASE_MS;
	return !alive;
}

static enum registry_match model_match(const struct model *m, uint64_t inc)
{
	if (!m->there)
		return MATCH_NEW;
	if (m->incarnation == inc)
		return MATCH_SAME;
	return inc > m->incarnation ? MATCH_NEWER : MATCH_OLDER;
}

/* One operation on both. */
static void model_step(struct registry *r, struct model *all, struct rng *rng,
		       int64_t now)
{
	uint32_t n = (uint32_t)rng_below(rng, MODEL);
	struct identity id = run(n, 1 + rng_below(rng, 3));
	struct hash lease = hash_of(&now, sizeof now);
	struct model *m = &all[n];
	bool hit = m->there && m->incarnation == id.incarnation;
	uint64_t what = rng_below(rng, 8);

	assert_int_equal(registry_match(r, &id),
			 model_match(m, id.incarnation));
	if (what == 0) {
		enum err e = registry_put(r, &id, &lease, now);

		assert_int_equal(e, model_put(m, model_count(all),
					      id.incarnation, &lease, now));
	} else if (what == 1) {
		assert_int_equal(registry_renew(r, &id, now),
				 hit ? ERR_OK : ERR_NOT_FOUND);
		m->expires_ms = hit ? now + LEASE_MS : m->expires_ms;
	} else if (what == 2) {
		if (rng_below(rng, 4) == 0) { /* whichever is there */
			id.incarnation = 0;
			hit = m->there;
		}
		assert_int_equal(registry_remove(r, &id), hit);
		m->there = m->there && !hit;
	} else if (what == 3) {
		assert_int_equal(registry_verify_begin(r, &id, NULL, now),
				 hit ? model_check(m, now) : ERR_NOT_FOUND);
	} else if (what == 4) {
		registry_verify_cancel(r, &id);
		if (hit)
			m->verifying = m->hidden = false;
	} else if (what < 7) {
		assert_int_equal(registry_verify_end(r, &id, what == 5, now),
				 hit && model_end(m, what == 5, now));
	}
}

static void model_compare(struct registry *r, const struct model *m,
			  int64_t now)
{
	struct addr out[MODEL];
	struct identity ids[MODEL];
	size_t listed = 0, lapsed = 0;

	assert_int_equal(registry_count(r), model_count(m));
	for (uint32_t i = 0; i < MODEL; i++) {
		struct registry_entry e;

		if (!m[i].there)
			continue;
		e = entry(r, i, now);
		assert_int_equal(e.id.incarnation, m[i].incarnation);
		assert_int_equal(e.verifying, m[i].verifying);
		assert_int_equal(e.lapsed, m[i].expires_ms <= now);
		assert_memory_equal(&e.lease, &m[i].lease, sizeof e.lease);
		listed += !m[i].hidden && !e.lapsed;
		lapsed += !e.verifying && e.lapsed;
	}
	assert_int_equal(registry_sample(r, NULL, now, MODEL, out), listed);
	for (size_t i = 0; i < listed; i++) {
		const struct model *x = &m[out[i].port - 1024];

		assert_true(x->there && !x->hidden && x->expires_ms > now);
	}
	assert_int_equal(registry_lapsed(r, now, MODEL, ids), lapsed);
	for (size_t i = 0; i < lapsed; i++) {
		const struct model *x = &m[ids[i].addr.port - 1024];

		assert_true(x->there && !x->verifying && x->expires_ms <= now);
	}
}

TEST(it_does_what_a_naive_table_does)
{
	struct registry *r = registry_of(MODEL_MAX);
	struct model m[MODEL] = { { .there = false } };
	struct rng rng;
	int64_t now = 0;

	rng_init(&rng, 4711);
	for (unsigned i = 0; i < 60000; i++) {
		now += rng_between(&rng, 0, 60);
		model_step(r, m, &rng, now);
		model_compare(r, m, now);
	}
	registry_free(r);
	registry_free(NULL);
}

/* --- hosts --------------------------------------------------------------- */

TEST(one_host_cannot_fill_the_list)
{
	static const struct {
		const char *who;
		enum err e;
	} rows[] = {
		{ "192.0.2.1:1", ERR_OK },
		{ "192.0.2.1:2", ERR_OK },
		{ "192.0.2.1:3", ERR_FULL },
		{ "192.0.2.1:2", ERR_OK }, /* is listed */
		{ "192.0.2.2:3", ERR_OK },
		/* In IPv6 whoever has an address has a /64. */
		{ "[2001:db8::7]:1", ERR_OK },
		{ "[2001:db8::8]:1", ERR_OK },
		{ "[2001:db8::9]:1", ERR_FULL },
		{ "[2001:db8:0:1::9]:1", ERR_OK },
		{ "127.0.0.1:1", ERR_OK },
		{ "127.0.0.1:2", ERR_OK },
		{ "127.0.0.1:3", ERR_OK },
	};
	struct registry_config c = usual;
	struct identity v6 = run_at("[2001:db8::7]:1");
	struct registry *r;

	c.per_host_max = 2;
	r = registry_new(&c);
	for (size_t i = 0; i < COUNT_OF(rows); i++)
		assert_int_equal(put_run(r, run_at(rows[i].who), 0), rows[i].e);
	assert_true(removes(r, run_at("192.0.2.1:1")));
	assert_int_equal(put_run(r, run_at("192.0.2.1:3"), 0), ERR_OK);
	assert_int_equal(put_run(r, run_at("192.0.2.1:4"), 0), ERR_FULL);
	assert_int_equal(registry_verify_begin(r, &v6, NULL, 0), ERR_OK);
	assert_true(registry_verify_end(r, &v6, false, 0));
	assert_int_equal(put_run(r, run_at("[2001:db8::9]:1"), 0), ERR_OK);
	registry_free(r);
}

/* Who reports peers that hang keeps the checks of all others waiting. On
 * loopback are all peers of a test. */
TEST(one_hosts_reports_hide_no_more_than_a_peers_neighbors)
{
	struct registry *r = registry_of(100);
	struct addr liar = run_at("192.0.2.1:1").addr, other = liar, out[64];
	struct addr near = run_at("127.0.0.1:1").addr;
	struct identity id;

	other.ip[3]++;
	put(r, 0, 50, 0);
	for (uint32_t i = 0; i < 40; i++) {
		liar.port++;
		assert_int_equal(check(r, i, &liar), ERR_OK);
	}
	assert_int_equal(registry_sample(r, NULL, 0, 64, out), 50 - LINK_SLOTS);
	/* Somebody else says so, too: that is worth more. */
	assert_int_equal(check(r, 39, &other), ERR_FULL);
	assert_false(sampled(r, 39));
	/* However a check ends, another one may be hidden. */
	id = run(0, 1);
	assert_true(registry_verify_end(r, &id, false, 0));
	id = run(1, 1);
	assert_false(registry_verify_end(r, &id, true, 0));
	id = run(2, 1);
	registry_verify_cancel(r, &id);
	assert_int_equal(put_run(r, run(3, 2), 0), ERR_OK);
	for (uint32_t i = 40; i < 50; i++) {
		assert_int_equal(check(r, i, &liar), ERR_OK);
		assert_int_equal(sampled(r, i), i >= 44);
	}
	for (uint32_t i = 50; i < 90; i++) {
		put(r, i, i + 1, 0);
		assert_int_equal(check(r, i, &near), ERR_OK);
		assert_false(sampled(r, i));
	}
	registry_free(r);
}

/* --- samples and lists --------------------------------------------------- */

TEST(a_sample_has_as_many_as_there_are_but_the_asker)
{
	struct registry *r = registry_of(REGISTRY_SAMPLE_MAX + 10);
	struct addr out[REGISTRY_SAMPLE_MAX];
	struct addr asker = run(13, 1).addr, stranger = run(5000, 1).addr;

	put(r, 0, 40, 0);
	for (size_t want = 0; want < 50; want++)
		assert_int_equal(registry_sample(r, &asker, 0, want, out),
				 want < 39 ? want : 39);
	assert_int_equal(registry_sample(r, &stranger, 0, 64, out), 40);
	put(r, 40, REGISTRY_SAMPLE_MAX + 10, 0);
	assert_int_equal(registry_sample(r, NULL, 0, SIZE_MAX, out),
			 REGISTRY_SAMPLE_MAX);
	registry_free(r);
}

/* 50 peers, samples of 8 without the asker, 60,000 times: each of the other
 * 49 is expected 9,796 times. For chi-square with 48 degrees of freedom 100
 * is beyond one in 100,000, and the seed of chance is fixed. */
TEST(samples_are_uniform_and_have_nobody_twice)
{
	struct registry *r = registry_of(100), *twin = registry_of(100);
	struct addr out[8], same[8], asker = run(0, 1).addr;
	uint32_t hits[50] = { 0 };
	double expected = 60000.0 * 8 / 49, chi = 0;

	put(r, 0, 50, 0);
	put(twin, 0, 50, 0);
	for (int round = 0; round < 60000; round++) {
		uint64_t seen = 0;

		assert_int_equal(registry_sample(r, &asker, 0, 8, out), 8);
		for (int i = 0; i < 8; i++) {
			hits[out[i].port - 1024]++;
			seen |= UINT64_C(1) << (out[i].port - 1024);
		}
		assert_int_equal(__builtin_popcountll(seen), 8);
		/* Chance depends on its seed alone. */
		registry_sample(twin, &asker, 0, 8, same);
		assert_memory_equal(out, same, sizeof out);
	}
	assert_int_equal(hits[0], 0);
	for (int i = 1; i < 50; i++) {
		double d = (double)hits[i] - expected;

		chi += d * d / expected;
	}
	assert_true(chi < 100);
	registry_free(r);
	registry_free(twin);
}

/* Whom the list names, each once; others come and go between the calls. */
TEST(a_list_in_pieces_has_everybody_who_stays)
{
	struct registry *r = registry_of(100);
	struct registry_entry v[3];
	unsigned seen[60] = { 0 };
	uint32_t cursor = 0;
	size_t n;

	put(r, 0, 40, 0);
	assert_int_equal(check(r, 2, NULL), ERR_OK);
	for (uint32_t i = 0; i < 30; i += 3)
		assert_true(removes(r, run(i, 0)));
	for (uint32_t i = 40; (n = registry_list(r, &cursor, 5, 3, v)) > 0;
	     i++) {
		for (size_t k = 0; k < n; k++) {
			assert_int_equal(v[k].expires_ms, LEASE_MS);
			seen[v[k].id.addr.port - 1024]++;
		}
		removes(r, run(30 + i % 10, 0));
		put(r, i, i + 1, 0);
	}
	for (uint32_t i = 0; i < 30; i++)
		assert_int_equal(seen[i], i % 3 != 0);
	registry_free(r);
}

/* --- leases -------------------------------------------------------------- */

TEST(lapsed_ones_come_in_bounded_portions)
{
	struct registry *r = registry_of(100);
	struct identity out[64];

	for (uint32_t i = 0; i < 100; i++)
		put(r, i, i + 1, i);
	assert_int_equal(registry_lapsed(r, LEASE_MS + 49, 64, out), 50);
	for (int left = 100; left > 0; left -= 10) {
		assert_int_equal(registry_lapsed(r, 1 << 20, 10, out), 10);
		for (int i = 0; i < 10; i++)
			assert_true(registry_remove(r, &out[i]));
	}
	assert_int_equal(registry_lapsed(r, 1 << 20, 10, out), 0);
	registry_free(r);
}

/* The list of leases stays in order when the period shrinks. */
TEST(the_period_grows_with_the_population)
{
	struct registry *r = registry_of(100000);

	assert_int_equal(registry_period_ms(r), PERIOD_MS);
	put(r, 0, 15000, 0);
	/* N k / (n 5000/s) = 15000 * 2 / 15000 s: 2 s */
	assert_int_equal(registry_period_ms(r), 2000);
	for (uint32_t i = 1; i < 14999; i++)
		assert_true(removes(r, run(i, 1)));
	assert_int_equal(registry_period_ms(r), PERIOD_MS);
	/* 14999 was given 6 s, its follower would have got 3. */
	put(r, 20000, 20001, 1);
	assert_int_equal(entry(r, 14999, 0).expires_ms, 6000);
	assert_int_equal(entry(r, 20000, 0).expires_ms, 6000);
	registry_free(r);
}

/* From 1000 periods to 1: those who were told so renew that late, the others
 * need not stay as long when they are gone. */
TEST(after_a_shorter_period_was_set_new_leases_are_shorter)
{
	struct registry_config c = usual;
	struct registry *r;
	struct identity out[64], id = run(3, 1);

	c.period_ms = 1000 * PERIOD_MS;
	r = registry_new(&c);
	for (uint32_t i = 0; i < 10; i++)
		put(r, i, i + 1, i);
	registry_configure(r, &usual);
	put(r, 20, 21, 100);
	assert_int_equal(registry_renew(r, &id, 200), ERR_OK);
	put(r, 21, 22, 300);
	assert_int_equal(registry_lapsed(r, LEASE_MS + 299, 64, out), 2);
	assert_int_equal(registry_lapsed(r, LEASE_MS + 300, 64, out), 3);
	/* They catch up with the old ones. */
	put(r, 22, 23, 999 * LEASE_MS + 5);
	assert_int_equal(entry(r, 22, 0).expires_ms, 1000 * LEASE_MS + 5);
	assert_int_equal(registry_lapsed(r, 1000 * LEASE_MS + 4, 64, out), 7);
	assert_int_equal(registry_lapsed(r, 1000 * LEASE_MS + 5, 64, out), 9);
	assert_int_equal(registry_lapsed(r, 1000 * LEASE_MS + 9, 64, out), 13);
	registry_free(r);
}

/* --- memory and size ----------------------------------------------------- */

#define MILLION 1000000

static size_t allocated(void)
{
#ifdef __GLIBC__
	struct mallinfo2 m = mallinfo2();

	return m.uordblks + m.hblkhd;
#else
	return 0;
#endif
}

/* What looked at all entries each time would need days for this. */
TEST(a_million_entries_are_small_and_none_is_searched_for)
{
	struct registry *r = registry_of(2 * MILLION);
	struct addr asker = run(5, 1).addr, out[32];
	struct identity ids[64];
	size_t before = allocated(), bytes; /* 0 under a sanitizer */

	put(r, 0, MILLION, 0);
	bytes = allocated() - before;
	print_message("%.1f bytes an entry\n", (double)bytes / MILLION);
	assert_true(bytes <= (size_t)168 * MILLION);
	assert_int_equal(registry_period_ms(r), 133333);
	for (uint32_t i = 0; i < MILLION; i++) {
		struct identity id = run(i, 1);

		assert_int_equal(registry_renew(r, &id, 2000), ERR_OK);
		if (i % 10 != 0)
			continue;
		assert_int_equal(registry_sample(r, &asker, 1000, 32, out), 32);
		assert_int_equal(registry_lapsed(r, 2000, 64, ids), 0);
	}
	for (int i = 0; i < 100000; i++)
		assert_int_equal(registry_lapsed(r, INT64_MAX, 64, ids), 64);
	registry_free(r);
}

/* Each from a host of its own, one after the other. */
TEST(who_left_takes_no_memory)
{
	struct registry *r = registry_of(10);

	put(r, 0, 1, 0);
	scarce_after(0, true);
	for (uint32_t i = 1; i < 5000; i++) {
		put(r, 60000 * i, 60000 * i + 1, 0);
		assert_true(removes(r, run(60000 * i, 1)));
	}
	assert_int_equal(scarce_end(), 0);
	registry_free(r);
}

/* Each allocation fails in turn; what is there stays, and the peer is taken
 * when he comes again. */
TEST(without_memory_a_peer_is_refused_and_the_others_stay)
{
	unsigned failures = 0;

	scarce_after(0, false);
	assert_null(registry_new(&usual));
	assert_int_equal(scarce_end(), 1);
	for (long left = 0; left < 8; left++) {
		struct registry *r = registry_of(SIZE_MAX);

		for (uint32_t i = 0; i < 2000; i++) {
			enum err e;

			scarce_after(left, false);
			e = put_run(r, run(i, 1), 0);
			if (scarce_end() == 0) {
				assert_int_equal(e, ERR_OK);
				continue;
			}
			assert_int_equal(e, ERR_NOMEM);
			assert_int_equal(registry_count(r), i);
			failures++;
			put(r, i, i + 1, 0);
			entry(r, i, 0);
		}
		assert_int_equal(registry_count(r), 2000);
		registry_free(r);
	}
	assert_true(failures > 8);
}

/* Draws a sample for peer 0, and returns the number of its direct addresses. */
static size_t direct_in_sample(struct registry *r, bool relays)
{
	struct addr asker = run(0, 1).addr, v[32];
	size_t n = registry_sample(r, &asker, 0, COUNT_OF(v), v), direct = 0;

	n = registry_favor_direct(r, &asker, relays, v, n);
	for (size_t i = 0; i < n; i++) {
		direct += !addr_is_relayed(&v[i]);
		assert_false(addr_equal(&v[i], &asker));
		for (size_t k = 0; k < i; k++)
			assert_false(addr_equal(&v[i], &v[k]));
	}
	assert_int_equal(n, relays ? COUNT_OF(v) : direct);
	return direct;
}

TEST(samples_have_four_direct_addresses_and_no_others_for_older_askers)
{
	struct registry *r = registry_of(1000);

	for (uint8_t i = 0; i < 250; i++) {
		uint8_t name[ADDR_RELAYED_BYTES] = { i };
		struct identity id = { 1, addr_relayed(name, 4000) };

		assert_int_equal(put_run(r, id, 0), ERR_OK);
	}
	for (uint32_t n = 0; n <= 32; n++) {
		put(r, n, n + 1, 0);
		assert_in_range(direct_in_sample(r, true), n < 4 ? n : 4, n);
		assert_int_equal(direct_in_sample(r, false), n);
	}
	registry_free(r);
}

static void put_named(struct registry *r, struct identity id, const char *about)
{
	assert_int_equal(registry_put_about(r, &id, &(struct hash){ 0 }, about, 0),
			 ERR_OK);
}

TEST(a_name_is_unique_while_no_other_address_has_it)
{
	struct registry *r = registry_of(10);
	struct identity office = run(1, 1), clone = run(2, 7), found;
	struct member_record recovered = { run(3, 1), .about = "office" };

	assert_true(registry_is_unique(r, &office.addr, "office"));
	put_named(r, office, "office role=a");
	put_named(r, run(4, 1), "office2");
	assert_true(registry_is_unique(r, &office.addr, "office role=a"));
	assert_false(registry_is_unique(r, &clone.addr, "office"));
	assert_false(registry_is_unique(r, &clone.addr, " role=a"));
	assert_false(registry_find_namesake(r, &office, &found));
	put_named(r, clone, "office role=b");
	assert_true(registry_find_namesake(r, &clone, &found));
	assert_true(identity_equal(&found, &office));
	assert_false(registry_is_unique(r, &office.addr, "office role=a"));
	put_named(r, run(2, 8), "depot");
	assert_true(registry_is_unique(r, &office.addr, "office"));
	assert_false(registry_is_unique(r, &clone.addr, "office"));
	assert_true(registry_recover(r, &recovered, 0));
	assert_false(registry_is_unique(r, &office.addr, "office"));
	assert_true(registry_remove(r, &recovered.id));
	assert_true(registry_is_unique(r, &office.addr, "office"));
	registry_free(r);
}

static struct identity edge(uint8_t n)
{
	return (struct identity){ 1, edge_address(&(struct edge_id){ { n } }) };
}

TEST(samples_and_their_count_omit_edges_in_every_state)
{
	struct registry *r = registry_of(100);
	struct identity checked = edge(0), lapsed[100];
	struct addr out[100];

	for (uint8_t i = 0; i < 20; i++) {
		assert_int_equal(put_run(r, edge(i), 0), ERR_OK);
		put(r, i / 4, i / 4 + 1, 0);
	}
	assert_int_equal(registry_verify_begin(r, &checked, NULL, 0), ERR_OK);
	assert_false(registry_verify_end(r, &checked, true, 0));
	assert_true(removes(r, edge(1)));
	assert_int_equal(registry_count(r), 24);
	assert_int_equal(registry_count_full(r), 5);
	assert_int_equal(registry_sample(r, &checked.addr, 0, 100, out), 5);
	for (size_t i = 0; i < 5; i++)
		assert_false(addr_is_edge(&out[i]));
	assert_int_equal(registry_lapsed(r, 0, 100, lapsed), 0);
	assert_int_equal(registry_lapsed(r, 2 * LEASE_MS, 100, lapsed), 24);
	assert_int_equal(registry_renew(r, &checked, 2 * LEASE_MS), ERR_OK);
	assert_int_equal(registry_sample(r, NULL, 2 * LEASE_MS, 100, out), 0);
	assert_int_equal(registry_lapsed(r, 2 * LEASE_MS, 100, lapsed), 23);
	assert_int_equal(registry_lapsed(r, 4 * LEASE_MS, 100, lapsed), 24);
	registry_free(r);
}
