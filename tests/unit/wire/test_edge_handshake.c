/* An edge's keys, and what a handshake under them proves. */
#include "wire/channel.h"

#include "test.h"

#define ZEROS "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define ONES "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="
/* What the network key ONES gives the edge Shop7.eu, by Python's hashlib. Every
 * later release must derive and read this line. */
#define SECRET "qJHzfvhR8J3Qvuz9a4z/6dUfDEkYUVdwnLAmMTIynQw="
#define PASS "NLSIXkJxmRZS0zJhMuprvKclyNzp+q7uVa7h2AKN7rM="
#define LINE SECRET " edge Shop7.eu " PASS
#define NAME_63 \
	"123456789-123456789-123456789-123456789-123456789-123456789-123"

static struct member_key network(uint8_t fill)
{
	uint8_t secret[KEY_BYTES];

	memset(secret, fill, sizeof secret);
	return key_of_secret(secret);
}

static struct member_key edge(uint8_t fill, const char *name)
{
	struct member_key key = network(fill);

	return key_for_edge(&key, name);
}

static struct member_key toward(uint8_t fill, const char *name)
{
	struct edge_id id = edge_id_of(name, strlen(name));
	struct member_key key = network(fill);

	return key_toward_edge(&key, &id);
}

/* Returns the fault of a key file, or "". */
static const char *parse(const char *text, size_t n, struct keyring *ring)
{
	char *copy = exact_copy(text, n);
	const char *why = "";
	unsigned line;
	enum err e = keyring_parse(copy, n, ring, &line, &why);

	free(copy);
	return e == ERR_OK ? "" : why;
}

TEST(a_key_file_has_the_derived_key_the_name_and_the_pass)
{
	static const char text[] = "\xef\xbb\xbf " LINE " \t# new\r\n" ZEROS
				   " edge Shop7.eu " ONES "\r\n";
	struct member_key key = network(1), wanted = edge(1, "Shop7.eu");
	struct keyring ring;

	assert_string_equal(parse(text, strlen(text), &ring), "");
	assert_int_equal(ring.n, 2);
	assert_memory_equal(&ring.v[0], &wanted, sizeof wanted);
	assert_true(key_is_edge(&ring.v[1]));
	assert_memory_equal(key_pass_of(&wanted).secret,
			    key_pass_of(&key).secret, KEY_BYTES);
	assert_memory_equal(key_hello_id(&wanted).b,
			    "\xed\x6e\x47\xea\x66\x68\x7c\xa0", KEY_ID_BYTES);
}

TEST(a_key_file_has_one_role_and_one_name)
{
	static const struct {
		const char *text, *fault;
	} rows[] = {
		{ ZEROS " edge " NAME_63 " " ONES, "" },
		{ ZEROS " edge " NAME_63 "4 " ONES, "not an edge's key" },
		{ ZEROS " edge  " ONES, "not an edge's key" },
		{ ZEROS " edge -a " ONES, "not an edge's key" },
		{ ZEROS " edge " ONES, "not an edge's key" },
		{ ZEROS " edge a AAAA", "not an edge's key" },
		{ ZEROS " edge a " ONES " more", "not an edge's key" },
		{ ZEROS " edge", "not a key" },
		{ ZEROS " full a " ONES, "not a key" },
		{ LINE "\n" ZEROS, "must all be network keys" },
		{ ZEROS "\n" LINE, "must all be network keys" },
		{ LINE "\n" ZEROS " edge shop7.eu " ONES,
		  "belong to one edge" },
	};
	static const char with_nul[] = ZEROS " edge a\0b " ONES;
	struct keyring ring;

	EACH_ROW (i, rows) {
		const char *fault =
			parse(rows[i].text, strlen(rows[i].text), &ring);

		assert_contains(fault, rows[i].fault);
		assert_int_equal(ring.n, *rows[i].fault == '\0');
	}
	assert_contains(parse(with_nul, sizeof with_nul - 1, &ring),
			"not an edge's key");
}

TEST(a_bond_has_one_name_and_one_address)
{
	struct edge_bond bond = edge(1, "shop7").bond, none = bond;
	struct addr address = edge_address(&bond.id), full = address;
	struct edge_id id = edge_id_of_address(&address);

	full.port = 4000;
	none.side = EDGE_NEITHER;
	assert_true(edge_id_equal(&id, &bond.id));
	assert_true(addr_is_edge(&address) &&
		    edge_has_address(&bond, &address));
	assert_false(addr_is_edge(&full) || edge_has_address(&bond, &full));
	assert_true(edge_has_name(&bond, "shop7.eu", 5));
	assert_false(edge_has_name(&bond, "shop7.eu", 8));
	assert_false(edge_has_name(&bond, "Shop7", 5));
	assert_false(edge_has_name(&none, "shop7", 5));
	assert_false(edge_has_address(&none, &address));
}

/* Returns the responder's error. *proven gets its key id and bond. */
static enum err shake(const struct member_key *dialer,
		      const struct keyring *responder, enum channel_role role,
		      struct member_key *proven)
{
	uint8_t first[CHANNEL_FIRST_BYTES], second[CHANNEL_SECOND_BYTES];
	const uint8_t ours[KEY_BYTES] = { 1 }, theirs[KEY_BYTES] = { 2 };
	struct channel a = {}, b = {};
	struct key_id id;
	struct noise x;
	enum err e;

	channel_dial(&x, dialer, role, ours, first);
	e = channel_answer(responder, role, theirs, first, second, &b, &id);
	if (e == ERR_OK) {
		assert_int_equal(channel_dialed(&x, dialer, second, &a),
				 ERR_OK);
		assert_int_equal(a.bond.side, dialer->bond.side);
	}
	*proven = (struct member_key){ .id = b.key, .bond = b.bond };
	channel_free(&a);
	channel_free(&b);
	return e;
}

TEST(a_handshake_proves_role_and_name)
{
	const struct keyring server = { { network(1), network(2) }, 2 };
	const struct keyring shop = { { edge(1, "shop"), edge(2, "shop") }, 2 };
	const struct {
		struct member_key dialer;
		const struct keyring *responder;
		size_t key; /* the responder's, whose removal ends the
			       connection */
		enum edge_side side;
	} rows[] = {
		{ network(2), &server, 1, EDGE_NEITHER },
		{ edge(1, "shop"), &server, 0, EDGE_OTHER },
		{ edge(2, "shop"), &server, 1, EDGE_OTHER },
		{ toward(2, "shop"), &shop, 1, EDGE_SELF },
		{ edge(1, "shop"), &shop, 0, EDGE_SELF },
	};
	struct member_key proven;

	EACH_ROW (i, rows) {
		assert_int_equal(shake(&rows[i].dialer, rows[i].responder,
				       CHANNEL_TO_PEER, &proven),
				 ERR_OK);
		assert_int_equal(proven.bond.side, rows[i].side);
		assert_int_equal(edge_has_name(&proven.bond, "shop", 4),
				 rows[i].side != EDGE_NEITHER);
		assert_memory_equal(&proven.id,
				    &rows[i].responder->v[rows[i].key].id,
				    KEY_ID_BYTES);
	}
}

TEST(an_edges_key_serves_for_nothing_else)
{
	struct member_key own = edge(1, "shop"), pass = key_pass_of(&own),
			  proven;
	const struct keyring server = { { network(1) }, 1 };
	const struct keyring shop = { { own }, 1 }, passes = { { pass }, 1 };
	struct member_key as_van = key_of_edge(own.secret, "van", own.pass);
	struct member_key from_pass = key_for_edge(&pass, "shop");
	const struct {
		struct member_key dialer;
		const struct keyring *responder;
	} rows[] = {
		{ edge(2, "shop"), &server },
		{ as_van, &server },
		{ as_van, &shop },
		{ key_of_secret(own.secret), &server },
		{ key_of_secret(own.secret), &shop },
		{ edge(1, "van"), &shop },
		{ toward(1, "van"), &shop },
		{ key_for_edge(&own, "van"), &shop },
		{ network(1), &shop },
	};

	EACH_ROW (i, rows)
		assert_int_equal(shake(&rows[i].dialer, rows[i].responder,
				       CHANNEL_TO_PEER, &proven),
				 ERR_NOT_FOUND);
	assert_int_equal(shake(&pass, &passes, CHANNEL_FOR_NOTICE, &proven),
			 ERR_OK);
	assert_int_equal(
		shake(&from_pass, &passes, CHANNEL_FOR_NOTICE, &proven),
		ERR_NOT_FOUND);
}
