#include "io/net/seed_names.h"

#include "sockets.h"

#include "io/net/family.h"
#include "io/net/translated.h"

#include <netdb.h>

/* tests/rules.mk wraps the real functions with these. */
int __wrap_getaddrinfo(const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **out);
void __wrap_freeaddrinfo(struct addrinfo *list);

/* The addresses that every name resolves to, in the name server's order: the
 * last numbers of 127.0.0.N, ended by 0. 6 stands for [::1]. */
static const char *answer;

int __wrap_getaddrinfo(const char *host, const char *service,
		       const struct addrinfo *hints, struct addrinfo **out)
{
	static union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} names[SOCK_RESOLVE_MAX];
	static struct addrinfo list[SOCK_RESOLVE_MAX];
	size_t n = strlen(answer);

	(void)host;
	(void)service;
	(void)hints;
	memset(names, 0, sizeof names);
	for (size_t i = 0; i < n; i++) {
		if (answer[i] == '6') {
			names[i].v6.sin6_family = AF_INET6;
			names[i].v6.sin6_addr = in6addr_loopback;
		} else {
			names[i].v4.sin_family = AF_INET;
			names[i].v4.sin_addr.s_addr = htonl(
				0x7f000000u + (uint32_t)(answer[i] - '0'));
		}
		list[i] = (struct addrinfo){ .ai_addr = &names[i].any,
					     .ai_addrlen = sizeof names[i],
					     .ai_next = i + 1 < n ? &list[i + 1]
								  : NULL };
	}
	*out = list;
	return n > 0 ? 0 : EAI_NONAME;
}

void __wrap_freeaddrinfo(struct addrinfo *list)
{
	(void)list;
}

/* Returns the addresses chosen for a seed, in the form of `answer`. */
static const char *asked(const struct config_seed *s, int family, size_t *count)
{
	static char text[SOCK_RESOLVE_MAX + 1];
	struct addr own = local_addr(family), v[SOCK_RESOLVE_MAX];
	size_t n = 0;
	enum err e = seed_names_look_up(s, &own, NULL, v, &n, count);

	if (e != ERR_OK)
		return err_text(e);
	for (size_t i = 0; i < n; i++)
		text[i] =
			v[i].family == ADDR_V6 ? '6' : (char)('0' + v[i].ip[3]);
	text[n] = '\0';
	return text;
}

TEST(the_own_family_is_asked_first_and_tells_how_many_seeds_there_are)
{
	static const struct {
		const char *answer;
		int family;
		const char *asked;
		size_t count;
	} rows[] = {
		{ "61", ADDR_V4, "16", 1 },   { "61", ADDR_V6, "61", 1 },
		{ "312", ADDR_V4, "312", 3 }, { "312", ADDR_V6, "312", 3 },
		{ "362", ADDR_V4, "326", 2 }, { "362", ADDR_V6, "632", 1 },
	};
	struct config_seed seed = { .host = "seeds.example" };
	size_t count;

	EACH_ROW (i, rows) {
		answer = rows[i].answer;
		assert_string_equal(asked(&seed, rows[i].family, &count),
				    rows[i].asked);
		assert_int_equal(count, rows[i].count);
	}
	answer = "";
	strcpy(seed.host, "unknown.example");
	assert_string_equal(asked(&seed, ADDR_V4, &count),
			    err_text(ERR_NOT_FOUND));
	assert_int_equal(count, 0);
}

TEST(an_entry_in_turn_is_one_seed_however_many_there_are)
{
	struct config_seed seed = { .host = "seeds.example",
				    .nth = 4,
				    .of = SEED_NAMES_IN_TURN };
	size_t count;

	answer = "312";
	assert_string_equal(asked(&seed, ADDR_V4, &count), "2");
	answer = "32";
	assert_string_equal(asked(&seed, ADDR_V4, &count), "2");
	answer = "61";
	assert_string_equal(asked(&seed, ADDR_V4, &count), "16");
}

/* Even if the name server changes their order each time. */
TEST(each_entry_of_a_name_is_one_of_its_addresses)
{
	struct config c;
	size_t count;

	config_init(&c);
	c.seed_count = 2;
	c.seeds[0] =
		(struct config_seed){ .name = "all", .host = "Seeds.example" };
	c.seeds[1] = (struct config_seed){ .name = "one",
					   .host = "seeds.example",
					   .port = 1 };
	seed_names_spread(&c, &c.seeds[0], 3);
	assert_int_equal(c.seed_count, 4);
	assert_string_equal(c.seeds[2].name, "all/2");
	assert_string_equal(c.seeds[3].name, "all/3");
	answer = "321";
	assert_string_equal(asked(&c.seeds[0], ADDR_V4, &count), "1");
	answer = "213";
	assert_string_equal(asked(&c.seeds[2], ADDR_V4, &count), "2");
	assert_string_equal(asked(&c.seeds[3], ADDR_V4, &count), "3");
	assert_string_equal(asked(&c.seeds[1], ADDR_V4, &count), "213");
	answer = "21";
	assert_string_equal(asked(&c.seeds[3], ADDR_V4, &count),
			    err_text(ERR_NOT_FOUND));
	assert_int_equal(count, 2);
	seed_names_spread(&c, &c.seeds[3], count);
	assert_int_equal(c.seed_count, 3);
	assert_string_equal(asked(&c.seeds[2], ADDR_V4, &count), "2");
	/* A name that is gone from the file stays gone. */
	c.seeds[0] = c.seeds[1];
	c.seed_count = 1;
	seed_names_spread(&c, &c.seeds[2], 3);
	assert_int_equal(c.seed_count, 1);
}

TEST(there_are_never_more_seeds_than_there_may_be)
{
	struct config c;

	config_init(&c);
	c.seed_count = CONFIG_SEEDS_MAX - 1;
	for (size_t i = 0; i < c.seed_count; i++) {
		memset(c.seeds[i].name, 'a', CONFIG_NAME_MAX - 1);
		c.seeds[i].port = (uint16_t)i;
	}
	seed_names_spread(&c, &c.seeds[0], 3);
	assert_int_equal(c.seed_count, CONFIG_SEEDS_MAX);
	assert_string_equal(strchr(c.seeds[CONFIG_SEEDS_MAX - 1].name, '/'),
			    "/2");
}

TEST(the_family_that_has_worked_is_kept_until_a_switch)
{
	const struct config_seed seed = { .host = "dual.example", .of = 2 };
	const struct addr v4 = local_addr(ADDR_V4), v6 = local_addr(ADDR_V6);
	struct addr none = { 0 }, v[SOCK_RESOLVE_MAX];
	const struct {
		const struct addr *who;
		bool switched;
		int family;
	} rows[] = { { &v4, false, ADDR_V6 },
		     { &v4, true, ADDR_V4 },
		     { &v6, false, ADDR_V4 },
		     { &v6, true, ADDR_V6 } };
	size_t n, count;

	answer = "61";
	assert_ok(seed_names_look_up(&seed, &none, NULL, v, &n, &count));
	EACH_ROW (i, rows) {
		lookup_confirm(seed.host, rows[i].who, rows[i].switched);
		assert_ok(
			seed_names_look_up(&seed, &none, NULL, v, &n, &count));
		assert_int_equal(v[0].family, rows[i].family);
	}
}

TEST(only_the_other_family_is_the_result_of_a_test)
{
	struct addr bound, slow = local_addr(ADDR_V6), v[SOCK_RESOLVE_MAX],
			   found;
	int listener = listen_local(ADDR_V4, &bound);
	size_t n, fds = fd_count();

	answer = "621";
	assert_ok(lookup("test.example", 1, NULL, INT32_MAX, v, &n));
	slow.port = bound.port;
	found = family_test("test.example", &slow, -1, NULL, SOON);
	assert_true(addr_equal(&found, &bound));
	found = family_test("test.example", &bound, -1, NULL, SOON);
	assert_true(addr_is_none(&found));
	assert_int_equal(fd_count(), fds);
	sock_close(listener);
}

TEST(an_answer_in_doubt_removes_no_entry)
{
	const struct config_seed seed = { .host = "doubt.example",
					  .nth = 1,
					  .of = 2 };
	const struct addr first = local_addr(ADDR_V4);
	size_t count;

	answer = "12";
	assert_string_equal(asked(&seed, ADDR_V4, &count), "2");
	lookup_confirm(seed.host, &first, false);
	answer = "9";
	assert_string_equal(asked(&seed, ADDR_V4, &count),
			    err_text(ERR_NOT_FOUND));
	assert_int_equal(count, 0);
}

TEST(a_silent_family_gets_its_lead)
{
	struct addr v6 = local_addr(ADDR_V6), v[SOCK_RESOLVE_MAX], found;
	struct full_listener silent;
	int64_t began_ms;
	int listener;
	size_t n;

	full_listener_open(&silent);
	v6.port = silent.addr.port;
	assert_ok(sock_listen(&v6, &listener, &found));
	answer = "16";
	assert_ok(lookup("lead.example", 1, NULL, INT32_MAX, v, &n));
	began_ms = clock_ms();
	found = family_test("lead.example", &silent.addr, -1, NULL, SOON);
	assert_true(addr_equal(&found, &v6));
	assert_compare(clock_ms() - began_ms, >=, FAMILY_LEAD_MS);
	sock_close(listener);
	full_listener_close(&silent);
}

static struct addr host_at(char digit)
{
	return (struct addr){ { 127, 0, 0, (uint8_t)(digit - '0') },
			      .family = ADDR_V4 };
}

TEST(a_seed_has_left_an_address_once_its_name_leads_to_a_seed_elsewhere)
{
	static const struct {
		const char *answer;
		bool authenticates; /* at the first address of the answer */
		bool has_left;      /* 127.0.0.1 */
	} steps[] = {
		{ "2", false, false },      { "1", true, false },
		{ "2", false, false },      { "", false, false },
		{ "21", true, false },      { "23457890", true, false },
		{ "2", true, true },        { "", false, true },
		{ "1", false, false },      { "2", false, true },
		{ "23456789", true, true }, /* seven of its family */
	};
	struct config_seed seed = { .host = "moving.example",
				    .port = (uint16_t)getpid() };
	struct addr old = host_at('1');
	size_t count;
	int mark;

	EACH_ROW (i, steps) {
		struct addr first = host_at(*steps[i].answer);

		answer = steps[i].answer;
		do
			(void)asked(&seed, ADDR_V4, &count);
		while (lookup_doubt(seed.host) == ERR_TIMEOUT);
		if (steps[i].authenticates)
			lookup_confirm(seed.host, &first, false);
		assert_int_equal(seed_names_has_moved_from(&seed, &old),
				 steps[i].has_left);
	}
	mark = translated_mark(&seed); /* loopback now leads to it */
	assert_compare(mark, >=, 0);
	assert_false(seed_names_has_moved_from(&seed, &old));
	sock_close(mark);
}
