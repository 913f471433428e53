/* Random histories of a network with edges. Two servers change the key, exclude
 * and keep machines, convert them in both directions, forget them, and are
 * restored from backups. Edges are invited at any time, and one reports a
 * server's machine key. No edge may get the network key, and no full member may
 * lose it. */
#include "exclusion_fixture.h"

#include "base/rng.h"

#define HISTORIES 30
#define STEPS 70

/* The hosts before FIRST_INVITED begin as full members. That one is an edge in
 * every backup, and stays one: a server that knows of no edge takes the unknown
 * name in a --keep for a full member's. */
enum { SERVERS = 2, FIRST_INVITED = 4, HOSTS = 7 };

enum record { NO_RECORD, FULL_RECORD, EDGE_RECORD };

/* The files of a configuration folder, and a server's machine records. */
struct disk {
	struct keyring keys;
	struct key_notice notice;
	struct buf known;
	enum record records[HOSTS];
};

struct command {
	unsigned exclude, keep, edge, full; /* a bit for each host */
	uint64_t since_ms;
};

static struct world {
	struct disk hosts[HOSTS], backups[SERVERS];
	struct key_notice latest;
	unsigned edges; /* what the operator wants: a bit for each host */
	struct rng rng;
	uint64_t now_ms;
	int issued;
} w;

static unsigned conversions, promotions, kept_edges, restores;
static char names[HOSTS][2] = { "a", "b", "c", "d", "e", "f", "g" };

static unsigned draw(unsigned below)
{
	return (unsigned)rng_below(&w.rng, below);
}

static bool has(unsigned set, unsigned host)
{
	return (set >> host & 1) != 0;
}

static struct machine_keypair keypair_of(unsigned host)
{
	struct machine_keypair own = *machine_key('A' + (int)host);

	FORMAT(own.name, "%s", names[host]);
	return own;
}

static void copy_notice(struct key_notice *to, const struct key_notice *from)
{
	notice_free(to);
	if (from->text != nullptr)
		assert_true(notice_parse(from->text, to));
}

static void copy_folder(struct disk *to, struct disk *from)
{
	to->keys = from->keys;
	copy_notice(&to->notice, &from->notice);
	buf_reset(&to->known);
	buf_str(&to->known, buf_said(&from->known));
}

static struct known_keys known_of(struct disk *d)
{
	struct known_keys k;

	assert_true(known_parse(buf_said(&d->known), &d->notice, &d->keys.v[0],
				&k));
	return k;
}

/* Does what an agent does with the newest notice. A restored server gets that
 * from the other seed, or from a shop's file. */
static void fetch(unsigned host)
{
	struct machine_keypair own = keypair_of(host);
	struct disk *d = &w.hosts[host];
	struct member_key key;

	if (d->keys.n == 0 || w.latest.head.serial <= d->notice.head.serial)
		return;
	assert_true(notice_may_replace(&w.latest, &d->notice, &d->keys));
	if (notice_revokes(&w.latest, &d->notice, &d->keys) &&
	    notice_decrypt_key(&w.latest, &own, &key))
		d->keys.v[0] = key;
	copy_notice(&d->notice, &w.latest);
}

/* Shows a server the report and the record of a host that has a valid key. */
static void report(unsigned host, unsigned server, unsigned owner_of_key)
{
	const struct member_key *key = &w.hosts[host].keys.v[0];
	struct disk *d = &w.hosts[server];
	struct known_keys k = known_of(d);
	struct machine_report r = { .run = "1", .signers = "-" };
	char text[REPORT_MAX + 1];

	FORMAT(r.name, "%s", names[host]);
	FORMAT(r.key, "%s", keypair_of(owner_of_key).public_key);
	report_format(&r, key, text);
	assert_true(report_parse(text, &d->keys.v[0], &r));
	if (r.proven)
		d->records[host] = r.edge ? EDGE_RECORD : FULL_RECORD;
	known_add_reported_key(&k, &d->notice, &r, w.now_ms);
	buf_reset(&d->known);
	known_format(&k, &d->keys.v[0], &d->known);
	key_list_free(&k.all);
}

static void invite(unsigned host, unsigned server)
{
	w.edges |= 1U << host;
	w.hosts[host].keys = (struct keyring){
		{ key_for_edge(&w.hosts[server].keys.v[0], names[host]) }, 1
	};
}

static const char *no_report(const void *ctx, const char *name)
{
	(void)ctx;
	(void)name;
	return nullptr;
}

static void list_names(unsigned set, struct buf *out)
{
	for (unsigned i = 0; i < HOSTS; i++)
		if (has(set, i))
			buf_fmt(out, "%s,", names[i]);
}

/* Drafts the notice, and lists the full members that it would demote. */
static bool draft(unsigned server, const struct command *c,
		  struct key_notice *n, struct buf *doubts)
{
	struct disk *d = &w.hosts[server];
	struct known_keys k = known_of(d);
	struct machine members[HOSTS] = {};
	struct key_survey s = { names[server],
				machine_key('A' + (int)server)->public_key,
				&d->keys,
				&d->notice,
				&k,
				members,
				.report_of = no_report };
	struct member_key key = network_key(w.issued + 1);
	char *words[HOSTS];
	struct order o = { words, .since_ms = c->since_ms, .now_ms = w.now_ms };
	SCOPED_BUF edges = {}, full = {};
	struct key_list late = {};
	bool ok;

	for (unsigned i = 0; i < HOSTS; i++) {
		struct key_entry kept = {};

		FORMAT(kept.name, "%s", names[i]);
		FORMAT(kept.key, "%s", keypair_of(i).public_key);
		FORMAT(members[s.member_count].about.name, "%s", names[i]);
		members[s.member_count].edge = d->records[i] == EDGE_RECORD;
		s.member_count += d->records[i] != NO_RECORD;
		if (has(c->keep, i))
			key_list_add(&o.kept, &kept);
		if (has(c->exclude, i))
			words[o.count++] = names[i];
	}
	list_names(c->edge, &edges);
	list_names(c->full, &full);
	o.roles = (struct role_order){ buf_said(&edges), buf_said(&full) };
	ok = draft_create(&s, &o, &key, n, &late);
	roles_list_demotions(&s, &o.roles, o.since_ms, n, doubts);
	key_list_free(&o.kept);
	key_list_free(&late);
	key_list_free(&k.all);
	return ok;
}

/* Returns the full members of which the command says that they become edges. */
static unsigned find_warned(const struct command *c, const struct key_notice *n,
			    const char *doubts, unsigned edges)
{
	unsigned warned = 0;

	for (unsigned i = 0; i < HOSTS; i++) {
		char advice[16];

		FORMAT(advice, "--full %s\n", names[i]);
		if (strstr(doubts, advice) != nullptr ||
		    (has(c->keep, i) && notice_marks_edge(n, names[i])))
			warned |= 1U << i;
	}
	return warned & ~edges;
}

static void check_keys(const struct key_notice *n)
{
	struct member_key network = network_key(w.issued);

	for (unsigned i = 0; i < HOSTS; i++) {
		struct machine_keypair own = keypair_of(i);
		struct member_key key,
			wanted = has(w.edges, i)
					 ? key_for_edge(&network, names[i])
					 : network;

		for (size_t k = 0; has(w.edges, i) && k < n->machines.count;
		     k++)
			if (machine_key_open(&own, n->machines.at[k].box, &key))
				assert_false(
					key_id_equal(&key.id, &network.id));
		if (i >= SERVERS && key_list_find(&n->machines, names[i],
						  own.public_key) == nullptr)
			continue;
		assert_true(notice_decrypt_key(n, &own, &key));
		assert_memory_equal(key.secret, wanted.secret, KEY_BYTES);
		assert_int_equal(key_is_edge(&key), has(w.edges, i));
	}
}

/* Runs the command with --force. The operator follows its advice to add --full,
 * and nothing else protects a full member. */
static void run(unsigned server, struct command c)
{
	unsigned edges = (w.edges | c.edge) & ~c.full;
	struct key_notice n = {};
	SCOPED_BUF doubts = {};
	bool ok = draft(server, &c, &n, &doubts);
	unsigned warned = find_warned(&c, &n, buf_said(&doubts), edges);

	if (ok && warned != 0) {
		c.full |= warned;
		notice_free(&n);
		ok = draft(server, &c, &n, &doubts);
	}
	if (ok) {
		conversions += (edges & ~w.edges) != 0;
		promotions += (w.edges & ~edges) != 0;
		kept_edges += (c.keep & edges) != 0;
		w.edges = edges;
		w.issued++;
		check_keys(&n);
		copy_notice(&w.latest, &n);
	}
	notice_free(&n);
}

static struct command draw_command(unsigned server, unsigned shop)
{
	struct command c = { .since_ms = w.now_ms, .keep = 1U << !server };
	unsigned what = draw(6), bit = 1U << shop;
	bool listed = w.hosts[server].records[shop] != NO_RECORD;

	/* An early --since leaves machines out. The other server is kept. */
	if (draw(4) == 0)
		c.since_ms = 2 + draw((unsigned)w.now_ms - 1);
	if (what == 0)
		c.exclude = bit;
	else if (what <= 2 && w.hosts[shop].keys.n > 0)
		c.keep |= bit;
	else if (what == 3 && listed)
		c.edge = bit;
	else if (what >= 4 && listed && shop != FIRST_INVITED)
		c.full = bit;
	return c;
}

static void back_up_or_restore(unsigned server, unsigned what)
{
	struct disk *d = &w.hosts[server], *backup = &w.backups[server];

	if (what == 0) {
		copy_folder(backup, d);
		memcpy(backup->records, d->records, sizeof d->records);
		return;
	}
	restores++;
	if (what != 1)
		copy_folder(d, backup);
	if (what != 2)
		memcpy(d->records, backup->records, sizeof d->records);
}

static void step(void)
{
	unsigned server = draw(SERVERS), what = draw(20);
	unsigned shop = SERVERS + draw(HOSTS - SERVERS);
	bool joined = w.hosts[shop].keys.n > 0;

	w.now_ms++;
	fetch(server);
	if (what < 5) {
		run(server, draw_command(server, shop));
	} else if (what < 9) {
		back_up_or_restore(server, what - 5);
	} else if (what < 11) {
		w.hosts[server].records[shop] = NO_RECORD;
	} else if (what < 13 && (!joined || has(w.edges, shop))) {
		invite(shop, server);
	} else if (joined) {
		fetch(shop);
		report(shop, server,
		       what == 13 && shop == FIRST_INVITED ? !server : shop);
	}
}

static void begin(uint64_t seed)
{
	w = (struct world){ .now_ms = 1 };
	rng_init(&w.rng, seed);
	for (unsigned i = 0; i < FIRST_INVITED; i++)
		w.hosts[i].keys = (struct keyring){ { network_key(0) }, 1 };
	invite(FIRST_INVITED, 0);
	for (unsigned server = 0; server < SERVERS; server++) {
		for (unsigned i = 0; i <= FIRST_INVITED; i++)
			report(i, server, i);
		back_up_or_restore(server, 0);
	}
}

static void free_disks(struct disk *v, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		notice_free(&v[i].notice);
		buf_free(&v[i].known);
	}
}

TEST(no_edge_gets_the_network_key_and_no_full_member_loses_it)
{
	for (uint64_t seed = 1; seed <= HISTORIES; seed++) {
		begin(seed);
		for (unsigned i = 0; i < STEPS; i++)
			step();
		free_disks(w.hosts, HOSTS);
		free_disks(w.backups, SERVERS);
		notice_free(&w.latest);
	}
	assert_compare(conversions, >, HISTORIES / 8);
	assert_compare(promotions, >, HISTORIES / 8);
	assert_compare(kept_edges, >, HISTORIES);
	assert_compare(restores, >, HISTORIES);
}
