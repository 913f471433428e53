#include "base/addr.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

/* Digits without leading zeros, 0 .. max; returns how many bytes were used. */
static size_t parse_number(const char *p, size_t len, unsigned max,
			   unsigned *out)
{
	size_t i = 0;
	unsigned v = 0;

	while (i < len && p[i] >= '0' && p[i] <= '9') {
		v = v * 10 + (unsigned)(p[i] - '0');
		if (v > max)
			return 0;
		i++;
		if (v == 0)
			break;
	}
	*out = v;
	return i;
}

static bool parse_port(const char *p, size_t len, uint16_t *out)
{
	unsigned v = 0;
	size_t used = parse_number(p, len, 65535, &v);

	if (used == 0 || used != len || v == 0)
		return false;
	*out = (uint16_t)v;
	return true;
}

static bool parse_v4(const char *p, size_t len, struct addr *a)
{
	for (int i = 0; i < 4; i++) {
		unsigned v = 0;
		size_t used = parse_number(p, len, 255, &v);
		char after = i < 3 ? '.' : ':';

		if (used == 0 || used >= len || p[used] != after)
			return false;
		a->ip[i] = (uint8_t)v;
		p += used + 1;
		len -= used + 1;
	}
	a->family = ADDR_V4;
	return parse_port(p, len, &a->port);
}

static bool is_v4_mapped(const struct addr *a)
{
	static const uint8_t prefix[12] = { [10] = 0xff, [11] = 0xff };

	return memcmp(a->ip, prefix, sizeof prefix) == 0;
}

static bool parse_v6(const char *p, size_t len, struct addr *a)
{
	char host[INET6_ADDRSTRLEN], canonical[INET6_ADDRSTRLEN];
	const char *end = memchr(p, ']', len);
	size_t n;

	if (end == NULL)
		return false;
	n = (size_t)(end - p) - 1;
	if (n == 0 || n >= sizeof host || len - n < 4 || end[1] != ':')
		return false;
	memcpy(host, p + 1, n);
	host[n] = '\0';
	if (inet_pton(AF_INET6, host, a->ip) != 1 || is_v4_mapped(a))
		return false;
	if (inet_ntop(AF_INET6, a->ip, canonical, sizeof canonical) == NULL ||
	    strlen(canonical) != n || memcmp(host, canonical, n) != 0)
		return false;
	a->family = ADDR_V6;
	return parse_port(end + 2, len - n - 3, &a->port);
}

bool addr_parse(const char *text, size_t len, struct addr *out)
{
	struct addr a = { 0 };
	bool ok;

	if (len == 0 || len >= ADDR_TEXT_MAX)
		return false;
	ok = text[0] == '[' ? parse_v6(text, len, &a) : parse_v4(text, len, &a);
	if (ok)
		*out = a;
	return ok;
}

/* Each Message names its origin, and each answer of a seed 32 peers: snprintf
 * would take most of the time of both. */
#define TEN(p) \
	p "0", p "1", p "2", p "3", p "4", p "5", p "6", p "7", p "8", p "9"
static const char byte_texts[256][4] = {
	TEN(""),   TEN("1"),  TEN("2"),  TEN("3"),  TEN("4"),  TEN("5"),
	TEN("6"),  TEN("7"),  TEN("8"),  TEN("9"),  TEN("10"), TEN("11"),
	TEN("12"), TEN("13"), TEN("14"), TEN("15"), TEN("16"), TEN("17"),
	TEN("18"), TEN("19"), TEN("20"), TEN("21"), TEN("22"), TEN("23"),
	TEN("24"), "250",     "251",     "252",     "253",     "254",
	"255",
};

/* Returns its length, but writes 4 bytes. */
static size_t put_byte(char *out, uint8_t v)
{
	memcpy(out, byte_texts[v], sizeof byte_texts[v]);
	return 1u + (v > 9) + (v > 99);
}

static size_t put_port(char *out, unsigned v)
{
	size_t n = 1u + (v > 9) + (v > 99) + (v > 999) + (v > 9999);

	for (size_t i = n; i > 0; v /= 10)
		out[--i] = (char)('0' + v % 10);
	return n;
}

size_t addr_format_host(const struct addr *a, char out[ADDR_TEXT_MAX])
{
	size_t n = 0;

	if (a->family == ADDR_NONE) {
		out[n++] = '-';
	} else if (a->family == ADDR_V6) {
		if (inet_ntop(AF_INET6, a->ip, out, INET6_ADDRSTRLEN) != NULL)
			n = strlen(out);
	} else {
		for (int i = 0; i < 4; i++) {
			if (i > 0)
				out[n++] = '.';
			n += put_byte(out + n, a->ip[i]);
		}
	}
	out[n] = '\0';
	return n;
}

size_t addr_format(const struct addr *a, char out[ADDR_TEXT_MAX])
{
	size_t n = addr_format_host(a, out);

	if (a->family == ADDR_V6) {
		memmove(out + 1, out, n++);
		out[0] = '[';
		out[n++] = ']';
	}
	if (a->family != ADDR_NONE) {
		out[n++] = ':';
		n += put_port(out + n, a->port);
	}
	out[n] = '\0';
	return n;
}

struct addr_text addr_text(const struct addr *a)
{
	struct addr_text text;

	addr_format(a, text.s);
	return text;
}

bool addr_equal(const struct addr *a, const struct addr *b)
{
	return memcmp(a, b, sizeof *a) == 0;
}

bool addr_is_among(const struct addr *a, const struct addr *v, size_t n)
{
	while (n > 0 && !addr_equal(a, &v[n - 1]))
		n--;
	return n > 0;
}

static uint64_t mix(uint64_t z)
{
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
	z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
	return z ^ (z >> 31);
}

uint64_t addr_hash(const struct addr *a, uint64_t salt)
{
	uint64_t word[3] = { 0, 0, 0 };

	_Static_assert(sizeof *a <= sizeof word, "all of the address counts");
	memcpy(word, a, sizeof *a);
	return mix(mix(mix(salt ^ word[0]) ^ word[1]) ^ word[2]);
}

bool addr_same_host(const struct addr *a, const struct addr *b)
{
	return a->family == b->family &&
	       memcmp(a->ip, b->ip, sizeof a->ip) == 0;
}

int addr_compare(const struct addr *a, const struct addr *b)
{
	int d = (int)a->family - (int)b->family;

	if (d == 0)
		d = memcmp(a->ip, b->ip, sizeof a->ip);
	if (d == 0)
		d = (int)a->port - (int)b->port;
	return d;
}

bool addr_is_none(const struct addr *a)
{
	return a->family == ADDR_NONE;
}

struct addr addr_source(const struct addr *a)
{
	struct addr source = *a;

	source.port = 0;
	if (a->family == ADDR_V6)
		memset(source.ip + 8, 0, 8);
	return source;
}

bool addr_is_loopback(const struct addr *a)
{
	static const uint8_t one[16] = { [15] = 1 };

	if (a->family == ADDR_V4)
		return a->ip[0] == 127;
	return a->family == ADDR_V6 && memcmp(a->ip, one, sizeof one) == 0;
}

struct addr addr_loopback(const struct addr *like)
{
	struct addr a = { .family = like->family, .port = like->port };

	if (a.family == ADDR_V6)
		a.ip[15] = 1;
	else
		memcpy(a.ip, (const uint8_t[]){ 127, 0, 0, 1 }, 4);
	return a;
}

bool addr_is_wildcard(const struct addr *a)
{
	static const uint8_t any[16];

	return a->family != ADDR_NONE && memcmp(a->ip, any, sizeof any) == 0;
}

struct addr addr_relayed(const uint8_t id[ADDR_RELAYED_BYTES], uint16_t port)
{
	struct addr a = { { 0xfe, 0xbf }, port, ADDR_V6, 0 };

	memcpy(a.ip + 2, id, ADDR_RELAYED_BYTES);
	return a;
}

bool addr_is_relayed(const struct addr *a)
{
	return a->family == ADDR_V6 && a->ip[0] == 0xfe && a->ip[1] == 0xbf;
}

bool identity_equal(const struct identity *a, const struct identity *b)
{
	return a->incarnation == b->incarnation &&
	       addr_equal(&a->addr, &b->addr);
}

int identity_compare(const struct identity *a, const struct identity *b)
{
	int d = addr_compare(&a->addr, &b->addr);

	if (d != 0)
		return d;
	return (a->incarnation > b->incarnation) -
	       (a->incarnation < b->incarnation);
}

struct hostport_text hostport_text(const char *host, uint16_t port)
{
	struct hostport_text text;

	snprintf(text.s, sizeof text.s,
		 strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
	return text;
}

enum err hostport_split(const char *text, bool allow_zero, char host[HOST_MAX],
			uint16_t *port)
{
	const char *colon = strrchr(text, ':'), *first = text;
	size_t n, used, digits;
	unsigned v = 0;

	if (colon == NULL)
		return ERR_SYNTAX;
	n = (size_t)(colon - text);
	if (text[0] == '[') {
		if (n < 3 || colon[-1] != ']')
			return ERR_SYNTAX;
		first = text + 1;
		n -= 2;
	} else if (memchr(text, ':', n) != NULL) {
		return ERR_SYNTAX; /* IPv6 wants its brackets */
	}
	if (n == 0 || n >= HOST_MAX || memchr(first, ' ', n) != NULL)
		return ERR_SYNTAX;
	digits = strlen(colon + 1);
	if (digits == 0 || strspn(colon + 1, "0123456789") != digits)
		return ERR_SYNTAX;
	used = parse_number(colon + 1, digits, 65535, &v);
	if (used != digits || (v == 0 && !allow_zero))
		return ERR_RANGE;
	memcpy(host, first, n);
	host[n] = '\0';
	*port = (uint16_t)v;
	return ERR_OK;
}

bool network_is_name(const char *text, size_t n)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyz"
				      "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
				      "0123456789.-_";

	for (size_t i = 0; i < n; i++)
		if (memchr(allowed, text[i], sizeof allowed - 1) == NULL)
			return false;
	return n > 0 && n < NETWORK_MAX;
}

bool network_differs(const char *a, const char *b)
{
	return a[0] != '\0' && b[0] != '\0' && strcmp(a, b) != 0;
}
