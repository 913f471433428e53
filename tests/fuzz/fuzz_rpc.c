/* The parsers behind the calls of programs. Each gets the same input: a call, a
 * sender's log, an HTTP message, its chunks, and the daemon's answer. */
#include "core/posts/post_times.h"
#include "engine/gateway/rpc_request.h"
#include "engine/gateway/sender_log.h"
#include "library/results.h"
#include "wire/http_message.h"

#include "fuzz.h"

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	assert_int_equal(crypto_init(), ERR_OK);
	return 0;
}

static size_t count(const char *text, const char *word)
{
	size_t n = 0;

	for (; (text = strstr(text, word)) != NULL; text++)
		n++;
	return n;
}

/* The dates of accepted times never fall, and lie after the queue's last post
 * and up to now. */
static void try_times(const char *times)
{
	int64_t before_ms = 5001;
	struct post_timestamps d = { 1000, 9000,
				     .last_wall_ms = before_ms - 1 };
	size_t lines = post_times_count(times);

	assert_true(lines > 0);
	post_timestamps_begin(&d, times);
	while (lines-- > 0) {
		int64_t ms = post_timestamps_next(&d);

		assert_in_range(ms, before_ms, 9000);
		before_ms = ms;
	}
	assert_true(*d.groups == '\0' && d.left == 0);
}

/* Each line after the third selects exactly one name. */
static void try_call(char *text)
{
	const char *rest = text + strcspn(text, "\n");
	size_t machines, tags;
	struct rpc_request q;

	for (int i = 0; i < 2 && *rest != '\0'; i++)
		rest += 1 + strcspn(rest + 1, "\n");
	machines = count(rest, "\nmachine=");
	tags = count(rest, "\ntag=");
	if (rpc_request_parse(text, &q) != NULL)
		return;
	assert_int_equal(count(q.machines, ",") + (*q.machines != '\0'),
			 machines);
	assert_int_equal(count(q.tags, ",") + (*q.tags != '\0'), tags);
	assert_null(strchr(q.sender, '/'));
	assert_true(q.verb != RPC_QUERY || *q.name != '\0');
	if (q.times != NULL)
		try_times(q.times);
}

/* The input is parsed as it is, and as a line with a valid checksum. Whatever
 * precedes an entry, that entry counts. */
static void try_log(const char *text, size_t n)
{
	struct buf b = { 0 };
	struct sender_log log, again;

	(void)sender_log_parse(text, n, &log);
	buf_fmt(&b, "%u ", crypto_checksum(text, n));
	buf_add(&b, text, n);
	(void)sender_log_parse(b.data, b.len, &log);
	sender_log_add(&b, &log.last, false);
	assert_true(sender_log_parse(b.data, b.len, &again));
	assert_int_equal(again.last.number, log.last.number);
	assert_int_equal(again.last.message.first, log.last.message.first);
	assert_int_equal(again.pending.number, 0);
	buf_free(&b);
}

static void try_http(const char *text, size_t n)
{
	struct http_message m, cut;

	if (http_message_parse(text, n, &m) != ERR_OK)
		return;
	assert_true(m.head_bytes <= n && m.from.n + m.key.n < m.head_bytes);
	assert_int_equal(http_message_parse(text, m.head_bytes - 1, &cut),
			 ERR_NOT_FOUND);
}

/* Chunks give the same result at once as byte by byte. */
static void try_chunks(const char *text, size_t n)
{
	struct http_chunks whole = { 0 }, parts = { 0 };
	struct buf a = { 0 }, b = { 0 };
	enum err e = ERR_NOT_FOUND;

	if (n == 0)
		return;
	for (size_t i = 0; i < n && e == ERR_NOT_FOUND; i++) {
		assert_true(b.len - parts.end < HTTP_CHUNK_LINE_MAX);
		buf_char(&b, text[i]);
		e = http_chunks_decode(&parts, &b);
	}
	buf_add(&a, text, n);
	assert_int_equal(http_chunks_decode(&whole, &a), e);
	assert_int_equal(whole.end, parts.end);
	assert_memory_equal(a.data, b.data, whole.end);
	buf_free(&a);
	buf_free(&b);
}

static void check_result(void *ctx, const struct seedpeer_result *r)
{
	(void)ctx;
	assert_int_equal(((const char *)r->data)[r->size], '\0');
	assert_true(r->status >= -1);
}

static void try_answer(char *text)
{
	struct buf summary = { 0 };
	struct seedpeer_sent sent;
	uint64_t number;
	bool ok;

	(void)results_read_sent(text, &sent);
	(void)results_read_number(text, &number);
	(void)results_read_members(text, check_result, NULL, &ok, &summary);
	buf_free(&summary);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *call = calloc(1, size + 1), *answer = calloc(1, size + 1);

	if (call == NULL || answer == NULL)
		abort();
	if (size > 0) {
		memcpy(call, data, size);
		memcpy(answer, data, size);
	}
	try_call(call);
	try_answer(answer);
	try_log((const char *)data, size);
	try_http((const char *)data, size);
	try_chunks((const char *)data, size);
	free(call);
	free(answer);
	return 0;
}
