#include "base/addr.h"

#include "texts.h"

static bool parses(const char *text, size_t n, struct addr *out)
{
	char *copy = exact_copy(text, n);
	bool ok = addr_parse(copy, n, out);

	free(copy);
	return ok;
}

static struct addr address(const char *text)
{
	struct addr a = { 0 };

	if (!parses(text, strlen(text), &a))
		fail_msg("%s is not an address", text);
	return a;
}

TEST(prints_what_it_read)
{
	static const char *const texts[] = {
		"127.0.0.1:1",
		"0.0.0.0:80",
		"255.255.255.255:65535",
		"[::1]:7000",
		"[::]:1",
		"[2001:db8::1]:65535",
		"[fe80::1:2:3:4]:9",
		"[1:2:3:4:5:6:7:8]:10",
		"[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535",
	};
	static const struct addr nobody;
	char text[ADDR_TEXT_MAX];

	for (size_t i = 0; i < COUNT_OF(texts); i++) {
		struct addr a = address(texts[i]), none;
		const char *port = strrchr(texts[i], ':') + 1;
		int brackets = texts[i][0] == '[';
		size_t n;

		assert_int_equal(addr_format(&a, text), strlen(texts[i]));
		assert_string_equal(text, texts[i]);
		for (const char *end = port; end >= texts[i]; end--)
			assert_false(parses(texts[i], (size_t)(end - texts[i]),
					    &none));
		/* The host alone has no brackets. */
		n = addr_format_host(&a, text);
		assert_int_equal(n, port - 1 - texts[i] - 2 * brackets);
		assert_memory_equal(text, texts[i] + brackets, n);
		assert_int_equal(text[n], '\0');
	}
	assert_int_equal(addr_format(&nobody, text), 1);
	assert_string_equal(text, "-");
	assert_int_equal(addr_format_host(&nobody, text), 1);
	assert_string_equal(text, "-");
}

TEST(prints_every_number_as_printf_does)
{
	struct addr a = { .family = ADDR_V4 };
	char text[ADDR_TEXT_MAX], expected[ADDR_TEXT_MAX];

	for (unsigned port = 1; port <= 65535; port++) {
		unsigned b = port % 256;

		a.ip[0] = a.ip[3] = (uint8_t)b;
		a.port = (uint16_t)port;
		snprintf(expected, sizeof expected, "%u.0.0.%u:%u", b, b, port);
		assert_int_equal(addr_format(&a, text), strlen(expected));
		assert_string_equal(text, expected);
	}
}

TEST(refuses_every_other_text)
{
	static const char texts[] =
		"|:|:80|1|1.2.3.4|1.2.3.4:|1.2.3:80|1.2.3.4.5:80|1.2.3.4:0|"
		"1.2.3.4:65536|1.2.3.4:99999|1.2.3.4:99999999999999999999|"
		"256.2.3.4:80|1.2.3.4:-1|1.2.3.4:+1|1.2.3.4:8x|1.2.3.4:80 |"
		" 1.2.3.4:80|-1.2.3.4:80|0x1.2.3.4:80|1.2.3.4 :80|1..3.4:80|"
		"localhost:80|seed.example.org:80|1.2.3.4:80:80|"
		/* IPv6 */
		"::1:80|[::1]|[::1]:|[::1]80|[::1]:0|[]:80|[::1:80|[::1]:65536|"
		"[::g]:80|[fe80::1%eth0]:80|[fe80::1%1]:80|[1.2.3.4]:80|[|[]|"
		"[1:2:3:4:5:6:7]:80|[1:2:3:4:5:6:7:8:9]:80|[]:|[:|[::1]:80]|"
		/* leading zeros */
		"01.2.3.4:80|1.2.3.04:80|1.2.3.00:80|1.2.3.4:080|1.2.3.4:00|"
		"[::01]:80|[2001:0db8::1]:80|[0:0:0::0001]:1|"
		/* second spellings */
		"[0:0:0:0:0:0:0:1]:80|[2001:DB8::1]:80|[2001:db8:0::1]:80|"
		"[::ffff:1.2.3.4]:80|[::ffff:102:304]:80|[1:2:3:4:5:6:7::]:80|"
		"[1::2:0:0:0:0]:80";
	struct addr a = address("1.2.3.4:5"), before = a;
	const char *rest = texts, *text;

	while ((text = next_text(&rest)) != NULL)
		if (parses(text, strlen(text), &a))
			fail_msg("%s was accepted", text);
	assert_false(parses("[::1\0ff]:80", 11, &a));
	assert_false(parses("1.2.3.4\0:80", 11, &a));
	assert_true(addr_equal(&a, &before));
}

TEST(fills_every_byte_of_an_address)
{
	static const struct addr expected = { .ip = { 1, 2, 3, 4 },
					      .port = 258,
					      .family = ADDR_V4 };
	struct addr a;

	memset(&a, 0xff, sizeof a);
	assert_true(parses("1.2.3.4:258", 11, &a));
	assert_memory_equal(&a, &expected, sizeof a);
}

TEST(orders_addresses_by_family_host_and_port)
{
	static const char *const ascending[] = {
		"1.2.3.4:5",   "1.2.3.4:6", "1.2.3.4:300", "1.2.4.0:1",
		"200.0.0.1:1", "[::1]:1",   "[::1]:2",     "[fe80::]:1",
	};

	for (size_t i = 0; i < COUNT_OF(ascending); i++)
		for (size_t j = 0; j < COUNT_OF(ascending); j++) {
			struct identity a = { 1, address(ascending[i]) };
			struct identity b = { 1, address(ascending[j]) };
			int d = addr_compare(&a.addr, &b.addr);

			assert_int_equal((d > 0) - (d < 0), (i > j) - (i < j));
			assert_int_equal(addr_equal(&a.addr, &b.addr), i == j);
			/* Of the same address the incarnation decides. */
			b.incarnation = UINT64_MAX;
			d = identity_compare(&a, &b);
			assert_int_equal(d > 0 ? 1 : -1, i > j ? 1 : -1);
			assert_false(identity_equal(&a, &b));
			b.incarnation = 1;
			assert_int_equal(identity_equal(&a, &b), i == j);
			assert_int_equal(identity_compare(&a, &b) == 0, i == j);
		}
}

TEST(names_who_is_behind_an_address)
{
	static const struct {
		const char *one, *other;
		bool same_host, same_source;
	} t[] = {
		{ "192.0.2.1:1", "192.0.2.1:2", true, true },
		{ "192.0.2.1:1", "192.0.2.2:1", false, false },
		{ "[2001:db8::1]:1", "[2001:db8::ffff:ffff:ffff:ffff]:2", false,
		  true },
		{ "[2001:db8::1]:1", "[2001:db8:0:1::1]:1", false, false },
		{ "[::1]:1", "0.0.0.0:1", false, false },
		{ "1.2.3.4:1", "[102:304::]:1", false, false },
	};

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		struct addr a = address(t[i].one), b = address(t[i].other);

		assert_int_equal(addr_same_host(&a, &b), t[i].same_host);
		a = addr_source(&a);
		b = addr_source(&b);
		assert_int_equal(addr_equal(&a, &b), t[i].same_source);
		assert_int_equal(a.port, 0);
	}
}

TEST(knows_loopback_wildcard_and_none)
{
	static const struct addr none;
	static const struct {
		const char *text;
		bool loopback, wildcard;
	} t[] = {
		{ "127.0.0.1:1", true, false },  { "127.9.9.9:1", true, false },
		{ "126.0.0.1:1", false, false }, { "0.0.0.0:1", false, true },
		{ "[::1]:1", true, false },      { "[::]:1", false, true },
		{ "[7f00::]:1", false, false },  { "[::2]:1", false, false },
	};

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		struct addr a = address(t[i].text);

		assert_int_equal(addr_is_loopback(&a), t[i].loopback);
		assert_int_equal(addr_is_wildcard(&a), t[i].wildcard);
		assert_false(addr_is_none(&a));
	}
	assert_true(addr_is_none(&none));
	assert_false(addr_is_loopback(&none) || addr_is_wildcard(&none));
}

/* -- Hosts and ports as a person writes them. -- */

TEST(splits_host_and_port)
{
	static const struct {
		const char *text, *host;
		unsigned port;
	} t[] = {
		{ "localhost:80", "localhost", 80 },
		{ "1.2.3.4:65535", "1.2.3.4", 65535 },
		{ "[::1]:7", "::1", 7 },
		{ "[::]:0", "::", 0 },
		{ "a:0", "a", 0 },
	};
	char host[HOST_MAX];
	uint16_t port;

	for (size_t i = 0; i < COUNT_OF(t); i++) {
		assert_int_equal(hostport_split(t[i].text, true, host, &port),
				 ERR_OK);
		assert_string_equal(host, t[i].host);
		assert_int_equal(port, t[i].port);
		assert_int_equal(hostport_split(t[i].text, false, host, &port),
				 t[i].port > 0 ? ERR_OK : ERR_RANGE);
	}
}

static void assert_unsplit(const char *texts, enum err e)
{
	char host[HOST_MAX];
	const char *text;
	uint16_t port;

	while ((text = next_text(&texts)) != NULL)
		if (hostport_split(text, false, host, &port) != e)
			fail_msg("%s", text);
}

TEST(refuses_what_is_no_host_and_port)
{
	char text[HOST_MAX + 8], host[HOST_MAX];
	uint16_t port;

	assert_unsplit("|host|:80|host:|::1:80|[::1]|[]:80|a b:80|host:8x|"
		       "host:-1",
		       ERR_SYNTAX);
	assert_unsplit("host:65536|host:080|host:4294967376", ERR_RANGE);
	/* One letter more than fits, and one less. */
	sprintf(text, "%0*d:80", HOST_MAX, 0);
	assert_int_equal(hostport_split(text, false, host, &port), ERR_SYNTAX);
	assert_int_equal(hostport_split(text + 1, false, host, &port), ERR_OK);
	assert_int_equal(strlen(host), HOST_MAX - 1);
}
