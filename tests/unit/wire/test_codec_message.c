#include "wire/codec_message.h"

#include "base/buf.h"
#include "base/rng.h"
#include "base/topic.h"
#include "texts.h"
#include "oracle.h"
#include "scarce.h"

#define START                                          \
	"{'type':'Message','origin':'127.0.0.1:6001'," \
	"'incarnation':1764000000123,'seq':1,'time':0,'data':"

/* test_codec.c shows what is read; here is what it takes. */
TEST(no_memory_is_needed_for_plain_data)
{
	static const char *const texts[] = {
		START "'text'}",
		"{ 'data' :'text','origin':'127.0.0.1:6001','type':"
		"'Mess\\u0061ge','incarnation':1,'seq':1,'time':0,'more':[{}]}"
	};

	for (size_t i = 0; i < COUNT_OF(texts); i++) {
		const char *text = json(texts[i]);
		struct message m;

		scarce_after(0, true);
		assert_int_equal(codec_decode(text, strlen(text), &m, NULL),
				 ERR_OK);
		assert_int_equal(scarce_end(), 0);
		assert_null(m.memory);
		assert_ptr_equal(m.message.data, strstr(text, "text"));
		/* As we write it, it does not take the long way. */
		assert_int_equal(message_read(text, strlen(text), &m), i == 0);
	}
}

static struct message plain_message(size_t data_bytes)
{
	static const char text[] = "plain text, and some more";

	return (struct message){
		.type = MSG_MESSAGE,
		.message = { .origin = { 1764000000123,
					 { .ip = { 127, 0, 0, 1 },
					   .port = 6001,
					   .family = ADDR_V4 } },
			     .seq = 7,
			     .time_ms = 1764000001000,
			     .data = (const uint8_t *)text,
			     .data_bytes = data_bytes },
	};
}

TEST(survives_every_allocation_that_fails)
{
	static const char *const texts[] = {
		START "'\\n'}", START "'AA==','encoding':'base64'}",
		START "'AA\\u003d=','encoding':'base64'}"
	};
	struct message m = plain_message(1);
	struct batch *b = NULL;

	for (long n = 0; b == NULL; n++) {
		scarce_after(n, false);
		assert_int_equal(codec_encode(&m, &b),
				 n < 2 ? ERR_NOMEM : ERR_OK);
		assert_int_equal(scarce_end(), n < 2);
	}
	batch_release(b);
	for (size_t i = 0; i < COUNT_OF(texts); i++) {
		const char *text = json(texts[i]), *why = NULL;
		enum err e = ERR_NOMEM;

		for (long n = 0; e != ERR_OK; n++) {
			scarce_after(n, true);
			e = codec_decode(text, strlen(text), &m, &why);
			assert_int_equal(e,
					 scarce_end() > 0 ? ERR_NOMEM : ERR_OK);
			assert_string_equal(why, err_text(ERR_NOMEM));
		}
		message_clear(&m);
	}
}

TEST(invalid_ttl_counts_as_none)
{
	static const struct {
		const char *text;
		int64_t ttl_ms;
		bool fast;
	} cases[] = {
		{ START "'x','ttl':1}", 1, true },
		{ START "'x','topic':'a','ttl':9007199254740991}", SEQ_MAX,
		  true },
		{ START "'x','ttl':5,'topic':'a'}", 5, false },
		{ START "'x','ttl':1e3}", 1000, false },
		{ START "'x','ttl':0}", 0, false },
		{ START "'x','ttl':-1}", 0, false },
		{ START "'x','ttl':1.5}", 0, false },
		{ START "'x','ttl':'5'}", 0, false },
		{ START "'x','ttl':9007199254740992}", 0, false },
	};

	for (size_t i = 0; i < COUNT_OF(cases); i++) {
		const char *text = json(cases[i].text);
		struct message m;

		assert_true(assert_agrees(text, strlen(text)));
		assert_int_equal(message_read(text, strlen(text), &m),
				 cases[i].fast);
		assert_int_equal(codec_decode(text, strlen(text), &m, NULL),
				 ERR_OK);
		assert_int_equal(m.message.ttl_ms, cases[i].ttl_ms);
		message_clear(&m);
	}
}

TEST(ttl_fits_behind_the_longest_tail)
{
	struct message m = plain_message(1), back;
	char letters[TOPIC_MAX + SIGNATURE_TEXT];
	struct batch *b;

	memset(letters, 'A', sizeof letters);
	m.message.topic = (struct plain_text){ letters, TOPIC_MAX };
	m.message.key = m.message.signature = m.message.signature2 = letters;
	m.message.base64 = m.message.is_signed = true;
	m.message.ttl_ms = m.message.time_ms = SEQ_MAX;
	assert_int_equal(codec_encode(&m, &b), ERR_OK);
	assert_true(b->expires);
	assert_true(
		message_read(batch_body(b, 7), batch_body_bytes(b, 7), &back));
	assert_same_message(&back, &m);
	m.message.time_ms = 0;
	assert_int_equal(codec_read_ttl(b, 7, &m.message.time_ms), SEQ_MAX);
	assert_int_equal(m.message.time_ms, SEQ_MAX);
	message_clear(&back);
	batch_release(b);
}

TEST(message_without_a_ttl_has_no_such_field_and_never_expires)
{
	struct message m = plain_message(1);
	struct batch *b;

	assert_int_equal(codec_encode(&m, &b), ERR_OK);
	assert_false(b->expires);
	assert_null(memmem(batch_body(b, 7), batch_body_bytes(b, 7), "ttl", 3));
	assert_int_equal(codec_read_ttl(b, 7, &m.message.time_ms), 0);
	batch_release(b);
}

/* -- Against cJSON: bodies made of right and wrong pieces. -- */

struct maker {
	struct rng r;
	struct buf b;
};

static bool one_in(struct maker *k, unsigned n)
{
	return rng_below(&k->r, n) == 0;
}

static void put_space(struct maker *k)
{
	while (one_in(k, 12))
		buf_char(&k->b, " \t\r\n"[rng_below(&k->r, 4)]);
}

/* Letters of a string may stand as escapes. */
static void put_string(struct maker *k, const char *text, size_t n)
{
	unsigned odds = one_in(k, 4) ? 3 : 1000;

	buf_char(&k->b, '"');
	for (size_t i = 0; i < n; i++) {
		char c = text[i];

		if (c == '"' || c == '\\' || (c > 0 && one_in(k, odds)))
			buf_fmt(&k->b, one_in(k, 2) ? "\\u%04x" : "\\u%04X",
				(unsigned)c);
		else
			buf_char(&k->b, c);
	}
	buf_char(&k->b, '"');
}

/* One of the texts between these |: a string, if it stands in quotes. */
static void put_one_of(struct maker *k, const char *texts)
{
	const char *chosen = texts;
	size_t n;

	for (unsigned seen = 2; (texts = strchr(texts, '|')) != NULL; seen++) {
		texts++;
		if (one_in(k, seen))
			chosen = texts;
	}
	n = strcspn(chosen, "|");
	if (chosen[0] == '\'')
		put_string(k, chosen + 1, n - 2);
	else
		for (size_t i = 0; i < n; i++)
			buf_char(&k->b, chosen[i] == '\'' ? '"' : chosen[i]);
}

#define ZEROS "000000000000000000000000000000000000000000000000000000000000"
#define ODD_NUMBERS                                                          \
	"0|1|-0|-1|00|01|1.0|1e3|1E+2|10e-1|0.5|1.5|1e400|-1e400|1e-400|1.|" \
	"1e|"                                                                \
	"+1|0.0|0e0|0x1|9007199254740991|9007199254740992|9007199254740993|" \
	"9007199254740990.9999|9007199254740991.4|9999999999999999|"         \
	"90071992547409910e-1|10000000000000000|18446744073709551616|"       \
	"18446744073709551617|1" ZEROS "e-60|0" ZEROS "1|0." ZEROS           \
	"1|0." ZEROS "01|1." ZEROS "1"
#define ANYTHING                                                               \
	"null|true|false|[]|{}|''|[1,[2,'3']]|{'data':'no','type':'Bye'}|nul|" \
	"['\\ud83d\\ude00']|['\\u0000']|['\\ud83d']|['\n']|['\xc0\x80']|[1,]|" \
	"{'a':1,'\\u0061':2}"

static const struct member {
	const char *key, *right, *wrong;
} members[] = {
	{ "type", "'Message'", "'message'|'Messag'|'Messages'|'Bye'|''" },
	{ "origin",
	  "'1.2.3.4:5'|'127.0.0.1:16001'|'255.255.255.255:65535'|'[::1]:6003'|"
	  "'[2001:db8::1]:1'|'[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535'",
	  "'1.2.3.4:0'|'1.2.3.4'|'1.2.3.256:5'|'01.2.3.4:5'|''|'x'|'[::1]'|"
	  "'[::ffff:1.2.3.4]:5'|'[0::1]:5'|'1.2.3.4:65536'|"
	  "'1.2.3.4:5                                                  '" },
	{ "incarnation", NULL, ODD_NUMBERS },
	{ "seq", NULL, ODD_NUMBERS },
	{ "time", NULL, ODD_NUMBERS },
	{ "data",
	  "''|'a'|'text'|'eight by'|'a longer text of 32 bytes, really'|'='|"
	  "'gr\xc3\xbc\xc3\x9f'|'\xe4\xbd\xa0\xe5\xa5\xbd'|'\"quoted\" \\ "
	  "text'|"
	  "'AA=='|'AAA='|'AAAA'|'/wD+'|"
	  "'\xf0\x9f\x98\x80 and seven words that do not fit one word'",
	  ANYTHING },
	{ "ttl", NULL, ODD_NUMBERS },
	{ "encoding", "'base64'", "'Base64'" },
};

static void put_member(struct maker *k, const struct member *m)
{
	if (k->b.len > 1)
		buf_char(&k->b, ',');
	put_space(k);
	put_string(k, m->key, strlen(m->key));
	put_space(k);
	buf_char(&k->b, ':');
	put_space(k);
	if (one_in(k, 60))
		put_one_of(k, ANYTHING);
	else if (one_in(k, 20))
		put_one_of(k, m->wrong);
	else if (m->right != NULL)
		put_one_of(k, m->right);
	else
		buf_u64(&k->b,
			1 + (rng_u64(&k->r) >> rng_between(&k->r, 11, 63)));
	put_space(k);
}

/* Often as it should be, seldom far from it. */
static void make_body(struct maker *k)
{
	static const struct member others[] = {
		{ "x", ANYTHING, "" },    { "", ANYTHING, "" },
		{ "Type", ANYTHING, "" }, { "datas", ANYTHING, "" },
		{ "dat", ANYTHING, "" },  { "incarnation ", ANYTHING, "" },
	};
	size_t n = COUNT_OF(members) - !one_in(k, 5);
	size_t first = one_in(k, 3) ? (size_t)rng_below(&k->r, n) : 0;

	buf_char(&k->b, '{');
	for (size_t i = 0; i < n; i++) {
		const struct member *m = &members[(first + i) % n];

		if (one_in(k, 15))
			put_member(k,
				   &others[rng_below(&k->r, COUNT_OF(others))]);
		if (!one_in(k, 60))
			put_member(k, m);
		if (one_in(k, 150))
			put_member(k, m);
	}
	buf_char(&k->b, '}');
}

/* Without a space or an escape: what message_read reads. */
static void make_plain(struct maker *k)
{
	struct message m = plain_message((size_t)rng_below(&k->r, 26));
	struct batch *b = NULL;

	m.message.seq = 1 + (rng_u64(&k->r) >> rng_between(&k->r, 11, 63));
	if (one_in(k, 2))
		m.message.ttl_ms =
			(int64_t)(rng_u64(&k->r) >> rng_between(&k->r, 11, 63));
	m.message.origin.addr.port = (uint16_t)(1 + rng_below(&k->r, 65535));
	m.message.origin.addr.ip[0] = (uint8_t)rng_below(&k->r, 256);
	assert_int_equal(codec_encode(&m, &b), ERR_OK);
	buf_add(&k->b, batch_body(b, b->first), batch_body_bytes(b, b->first));
	batch_release(b);
}

/* Another byte there, one more, or one less. */
static void change_a_byte(struct maker *k)
{
	static const char bytes[] = "{}[]\",:\\0159-.eEtnuA ~\xc3\xff\x01";
	size_t at = (size_t)rng_below(&k->r, k->b.len);
	size_t kind = (size_t)rng_below(&k->r, 3);
	char *p = k->b.data + at;

	if (kind == 2) {
		memmove(p, p + 1, k->b.len - at - 1);
		k->b.len--;
		return;
	}
	if (kind == 1) {
		buf_char(&k->b, '?');
		p = k->b.data + at;
		memmove(p + 1, p, k->b.len - at - 1);
	}
	*p = bytes[rng_below(&k->r, sizeof bytes)];
}

/* How many were Messages. */
static int compare(uint64_t seed, int rounds, void (*make)(struct maker *))
{
	struct maker k = { .b = { 0 } };
	int messages = 0;

	rng_init(&k.r, seed);
	for (int i = 0; i < rounds; i++) {
		char *copy;

		buf_reset(&k.b);
		make(&k);
		for (int changes = 0; one_in(&k, 3) && changes < 4; changes++)
			change_a_byte(&k);
		assert_false(k.b.failed);
		copy = exact_copy(k.b.data, k.b.len);
		messages += assert_agrees(copy, k.b.len);
		free(copy);
	}
	buf_free(&k.b);
	return messages;
}

TEST(agrees_with_cjson)
{
	assert_in_range(compare(23, SAMPLE(200000), make_body), SAMPLE(40000),
			SAMPLE(160000));
	assert_in_range(compare(29, SAMPLE(100000), make_plain), SAMPLE(50000),
			SAMPLE(95000));
}
