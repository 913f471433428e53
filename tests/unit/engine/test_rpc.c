/* The pure parts of the calls that programs make to their daemon. */
#include "engine/gateway/rpc_request.h"
#include "engine/gateway/sender_log.h"
#include "library/results.h"
#include "wire/http_message.h"

#include "test.h"

#define MESSAGE "\norigin=192.0.2.7:4000\nincarnation=5\nseq=6"
#define TWO_LINES "post\n1\nYQpiCg==\nname=log\nmachine=office"

static struct rpc_request request;

static const char *parse(const char *text)
{
	static char copy[2 * RPC_MACHINES_MAX];

	(void)snprintf(copy, sizeof copy, "%s", text);
	return rpc_request_parse(copy, &request);
}

TEST(a_call_has_its_parameters)
{
	assert_null(parse("query\n77\nYQBi\nname=price\nmachine=a\nmachine=b"
			  "\ntag=x=1\ntag=y=2\nall=yes\nexpect=3"));
	assert_int_equal(request.verb, RPC_QUERY);
	assert_int_equal(request.deadline_ms, 77);
	assert_int_equal(request.data.n, 3);
	assert_memory_equal(request.data.at, "a\0b", 3);
	assert_string_equal(request.name, "price");
	assert_string_equal(request.machines, "a,b");
	assert_string_equal(request.tags, "x=1,y=2");
	assert_true(request.all);
	assert_int_equal(request.expect, 3);
	assert_null(parse("publish\n1\n\ntopic=t\nttl=2s\nsender=s\nnumber=9"));
	assert_int_equal(request.ttl_ms, 2000);
	assert_int_equal(request.number, 9);
	assert_null(parse("confirm\n1\n" MESSAGE));
	assert_int_equal(request.message.run.incarnation, 5);
	assert_int_equal(request.message.first, 6);
	assert_null(parse(TWO_LINES "\ntimes=9,1:5,1:7\nlines=yes"));
	assert_string_equal(request.times, "9,1:5,1:7");
}

/* "1 000...0 a" and "1 000...0 ." in base64, without their last group. */
#define FILE_POST                                      \
	"MSAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAw" \
	"MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAw"
#define FILE_QUEUE "\nmachine=m\nkey=k\nname=r"

TEST(the_calls_for_a_file_need_its_queue_and_stay_within_the_file)
{
	static const char *const refused[] = {
		"file-part\n1\nYQ==" FILE_QUEUE "\noffset=0\nsize=1",
		"file-part\n1\nYQ==" FILE_QUEUE "/\noffset=1\nsize=1",
		"file-part\n1\nYQ==" FILE_QUEUE "/\nsize=1",
		"post-file\n1\n" FILE_POST "IC4=" FILE_QUEUE "/",
		"post-file\n1\n" FILE_QUEUE "/",
		"post\n1\n" FILE_POST "IGE=" FILE_QUEUE "/",
	};

	assert_null(parse("file-part\n1\n" FILE_QUEUE "/\noffset=0\nsize=0"));
	assert_null(
		parse("file-part\n1\nYQ==" FILE_QUEUE "/\noffset=6\nsize=7"));
	assert_int_equal(request.offset, 6);
	assert_int_equal(request.size, 7);
	assert_null(parse("post-file\n1\n" FILE_POST "IGE=" FILE_QUEUE "/"));
	assert_string_equal(request.name, "r/");
	EACH_ROW (i, refused)
		assert_non_null(parse(refused[i]));
}

TEST(a_call_that_could_mean_something_else_is_refused)
{
	static const char *const rows[][2] = {
		{ "", "malformed" },
		{ "dance\n1\n", "malformed" },
		{ "publish\n-1\n", "malformed" },
		{ "publish\n1\n!!!!", "malformed" },
		{ "publish\n1\n\nsender=s", "both" },
		{ "publish\n1\n\nnumber=1", "both" },
		{ "publish\n1\n\nsender=s\nnumber=0", "from 1" },
		{ "publish\n1\n\nsender=s\nnumber=9007199254740992", "from 1" },
		{ "publish\n1\n\nsender=../s\nnumber=1", "1 to 31" },
		{ "publish\n1\n\ntopic=a\ntopic=b", "repeated" },
		{ "publish\n1\n\ntopic=a b", "topic" },
		{ "publish\n1\n\nttl=0", "ttl" },
		{ "publish\n1\n\nmachine=a", "a message takes" },
		{ "last\n1\n", "sender" },
		{ "forget\n1\n\nsender", "1 to 31" },
		{ "query\n1\n\nmachine=a", "its name" },
		{ "query\n1\n\nname=q\nmachine=a,b", "machine's name" },
		{ "query\n1\n\nname=q\nmachine=", "machine's name" },
		{ "query\n1\n\nname=q\ntag=", "one key" },
		{ "query\n1\n\nname=q\ntag=a=1,b=2", "one key" },
		{ "query\n1\n\nname=q\nall=1", "yes or no" },
		{ "query\n1\n\nname=q\nexpect=0", "from 1" },
		{ "confirm\n1\n\nseq=1", "receipts take" },
		{ "confirm\n1\n\nkey=k" MESSAGE, "receipts take" },
		{ "confirm\n1\n\nkey=file~a", "files" },
		{ "confirm\n1\n\norigin=office", "address" },
		{ TWO_LINES "\ntimes=9,2:5", "times must" },
		{ TWO_LINES "\nlines=yes\ntimes=9,1:5", "times must" },
		{ TWO_LINES "\nlines=yes\ntimes=9,3:5", "times must" },
		{ TWO_LINES "\nlines=yes\ntimes=9,2:x", "times must" },
		{ "post\n1\n\nname=n\nmachine=m\nlines=yes\ntimes=",
		  "times must" },
	};

	EACH_ROW (i, rows) {
		const char *fault = parse(rows[i][0]);

		if (fault == NULL || strstr(fault, rows[i][1]) == NULL)
			fail_msg("%s: %s", rows[i][0], fault ? fault : "taken");
	}
}

TEST(a_selection_is_never_cut_short)
{
	size_t taken = 0;

	assert_null(parse("query\n1\n\nname=q"));
	while (rpc_request_set(&request, "machine", "abc") == NULL)
		taken++;
	assert_int_equal(taken, RPC_MACHINES_MAX / 4);
	for (taken = 0; rpc_request_set(&request, "tag", "a=1") == NULL;)
		taken++;
	assert_int_equal(taken, 24);
}

/* --- a sender's log --- */

static void add_entry(struct buf *log, uint64_t number, bool pending)
{
	struct sender_entry e = { .number = number,
				  .message.run.incarnation = 5,
				  .message.first = number + 100,
				  .digest = hash_of(&number, sizeof number) };

	assert_true(addr_parse("192.0.2.7:4000", 14, &e.message.run.addr));
	sender_log_add(log, &e, pending);
}

static struct sender_log read_log(const struct buf *b, size_t n)
{
	struct sender_log log;

	assert_true(sender_log_parse(b->data, n, &log));
	return log;
}

TEST(a_log_has_the_last_message_and_a_pending_one)
{
	struct buf b = { 0 };
	struct sender_log log;
	struct hash digest = hash_of(&(uint64_t){ 7 }, sizeof(uint64_t));

	add_entry(&b, 0, false);
	assert_int_equal(read_log(&b, b.len).last.number, 0);
	add_entry(&b, 7, true);
	add_entry(&b, 7, false);
	assert_int_equal(read_log(&b, b.len).pending.number, 0);
	add_entry(&b, 9, true);
	log = read_log(&b, b.len);
	assert_int_equal(log.last.number, 7);
	assert_int_equal(log.last.message.first, 107);
	assert_int_equal(log.last.message.last, 107);
	assert_memory_equal(&log.last.digest, &digest, sizeof digest);
	assert_int_equal(log.pending.number, 9);
	buf_free(&b);
}

TEST(damage_never_raises_a_number)
{
	struct buf b = { 0 };
	size_t first;

	add_entry(&b, 7, false);
	first = b.len;
	add_entry(&b, 8, false);
	for (size_t i = first + 1; i < b.len; i++) {
		assert_int_equal(read_log(&b, i).last.number, 7);
		b.data[i] ^= 1;
		assert_int_equal(read_log(&b, b.len).last.number, 7);
		b.data[i] ^= 1;
	}
	b.len -= 3;
	add_entry(&b, 9, false);
	assert_int_equal(read_log(&b, b.len).last.number, 9);
	buf_free(&b);
}

TEST(a_log_of_a_later_format_is_not_taken_for_an_empty_one)
{
	static const char line[] = "2 done 7";
	struct sender_log log;
	struct buf b = { 0 };

	buf_fmt(&b, "\n%u %s", crypto_checksum(line, strlen(line)), line);
	assert_false(sender_log_parse(b.data, b.len, &log));
	buf_free(&b);
}

TEST(a_pending_message_is_given_up_only_when_nobody_can_know_better)
{
	static const struct {
		enum fate fate;
		bool linked, told, journal, just_started;
		enum sender_verdict verdict;
	} rows[] = {
		{ FATE_HELD, false, false, false, true, SENDER_PUBLISHED },
		{ FATE_WANTED, true, true, true, false, SENDER_WAIT },
		{ FATE_WANTED, false, false, true, false,
		  SENDER_NOT_PUBLISHED },
		{ FATE_GONE, false, false, true, false, SENDER_PUBLISHED },
		{ FATE_UNKNOWN, true, true, false, false, SENDER_WAIT },
		{ FATE_UNKNOWN, true, false, true, false, SENDER_WAIT },
		{ FATE_UNKNOWN, false, false, true, true, SENDER_WAIT },
		{ FATE_UNKNOWN, false, false, true, false,
		  SENDER_NOT_PUBLISHED },
		{ FATE_UNKNOWN, true, true, true, true, SENDER_NOT_PUBLISHED },
		{ FATE_LOST, true, true, true, false, SENDER_NOT_PUBLISHED },
	};

	EACH_ROW (i, rows) {
		struct outlook node = { .linked = rows[i].linked,
					.told = rows[i].told };

		assert_int_equal(sender_log_resolve_pending(
					 rows[i].fate, &node, rows[i].journal,
					 rows[i].just_started),
				 rows[i].verdict);
	}
}

/* --- queries to a running program --- */

TEST(the_heads_of_answers)
{
	static const struct {
		const char *text;
		enum err error;
		unsigned status;
		size_t body;
	} rows[] = {
		{ "HTTP/1.1 201\r\n\r\n", ERR_OK, 201, HTTP_MESSAGE_OPEN },
		{ "HTTP/1.1 304\nContent-Length: 3\n\n", ERR_OK, 304, 3 },
		{ "HTTP/1.1 100\n\nHTTP/1.1 103\nContent-Length: 0\n\n"
		  "HTTP/1.1 200\n\n",
		  ERR_OK, 200, HTTP_MESSAGE_OPEN },
		{ "HTTP/1.1 100\r\n\r\n", ERR_NOT_FOUND, 0, 0 },
		{ "HTTP/1.1 100\r\n\r\n\r\n", ERR_SYNTAX, 0, 0 },
		{ "HTTP/1.0 500 No\ncontent-length:\t3 \n\n", ERR_OK, 500, 3 },
		{ "HTTP/1.0 200 OK\r\nX-Content-Length: 3\r\n\r\n", ERR_OK, 200,
		  HTTP_MESSAGE_OPEN },
		{ "HTTP/1.0 200 OK\r\nServer: x\r\n", ERR_NOT_FOUND, 0, 0 },
		{ "HTTP/1.0 2000\r\n\r\n", ERR_SYNTAX, 0, 0 },
		{ "HTTP/1.0 000\r\n\r\n", ERR_SYNTAX, 0, 0 },
		{ "HTTP/1.0 200\nContent-Length: 3\nContent-Length: 3\n\n",
		  ERR_OK, 200, 3 },
		{ "HTTP/1.0 200\nContent-Length: 3\nContent-Length: 0\n\n",
		  ERR_SYNTAX, 0, 0 },
		{ "250\n", ERR_SYNTAX, 0, 0 },
		{ "HTTP/1.0 200\nContent-Length: -1\n\n", ERR_SYNTAX, 0, 0 },
		{ "HTTP/1.1 200\nTransfer-Encoding: gzip, chunked\n\n",
		  ERR_SYNTAX, 0, 0 },
	};
	static char endless[HTTP_MESSAGE_HEAD_MAX];
	struct http_message m;

	EACH_ROW (i, rows) {
		size_t n = strlen(rows[i].text);

		assert_int_equal(http_message_parse(rows[i].text, n, &m),
				 rows[i].error);
		if (rows[i].error != ERR_OK)
			continue;
		assert_int_equal(m.head_bytes, n);
		assert_int_equal(m.status, rows[i].status);
		assert_int_equal(m.body_bytes, rows[i].body);
	}
	assert_int_equal(http_message_parse(endless, sizeof endless, &m),
			 ERR_TOO_LONG);
}

/* Feeds the text to the decoder, `step` bytes at a time. */
static enum err decode_chunks(const char *text, size_t step, struct buf *b)
{
	struct http_chunks c = { 0 };
	enum err e = ERR_NOT_FOUND;

	buf_reset(b);
	while (*text != '\0' && e == ERR_NOT_FOUND) {
		size_t n = strnlen(text, step);

		assert_compare(b->len - c.end, <, HTTP_CHUNK_LINE_MAX);
		buf_add(b, text, n);
		text += n;
		e = http_chunks_decode(&c, b);
	}
	b->len = c.end;
	return e;
}

TEST(chunks_are_decoded_however_they_arrive)
{
	static const struct {
		const char *text;
		enum err error;
		const char *data;
	} rows[] = {
		{ "0\r\n\r\n", ERR_OK, "" },
		{ "3\r\ntea\r\n1\r\ns\r\n0\r\n\r\nmore", ERR_OK, "teas" },
		{ "00A\r\n0123456789\r\n000\r\n", ERR_OK, "0123456789" },
		{ "5\r\n0\r\n\r\n\r\n0\r\n\r\n", ERR_OK, "0\r\n\r\n" },
		{ "1 ;a=\"b;c\"\r\nx\r\n0;d\r\nSum: 1\r\n\r\n", ERR_OK, "x" },
		{ "3\r\nte", ERR_NOT_FOUND, "te" },
		{ "3\r\ntea\r\n", ERR_NOT_FOUND, "tea" },
		{ "3\r\ntea\r\n0", ERR_NOT_FOUND, "tea" },
		{ "ffffffff\r\n0\r\n\r\n", ERR_NOT_FOUND, "0\r\n\r\n" },
		{ "10000000000000000\r\n\r\n", ERR_SYNTAX, "" },
		{ "2\r\ntea\r\n0\r\n\r\n", ERR_SYNTAX, "te" },
		{ "4\r\ntea\r\n0\r\n\r\n", ERR_SYNTAX, "tea\r" },
		{ "3\r\ntea\r\nHTTP/1.1 500\r\n", ERR_SYNTAX, "tea" },
		{ "\r\n", ERR_SYNTAX, "" },
		{ ";a\r\n", ERR_SYNTAX, "" },
		{ "-0\r\n", ERR_SYNTAX, "" },
		{ "0x0\r\n", ERR_SYNTAX, "" },
		{ "0 0\r\n", ERR_SYNTAX, "" },
	};
	static char endless[HTTP_CHUNK_LINE_MAX + 1];
	struct buf b = { 0 };

	EACH_ROW (i, rows)
		for (size_t step = 1; step <= strlen(rows[i].text); step++) {
			assert_int_equal(decode_chunks(rows[i].text, step, &b),
					 rows[i].error);
			assert_string_equal(buf_said(&b), rows[i].data);
		}
	memset(endless, '0', HTTP_CHUNK_LINE_MAX);
	assert_int_equal(decode_chunks(endless, 7, &b), ERR_SYNTAX);
	endless[HTTP_CHUNK_LINE_MAX - 1] = '\n';
	assert_int_equal(decode_chunks(endless, 7, &b), ERR_OK);
	buf_free(&b);
}

TEST(the_data_of_a_query_cannot_pose_as_a_header)
{
	static const char data[] = "\r\nSeedpeer-Key: forged\r\n\r\n";
	struct http_message m;
	struct buf b = { 0 };

	http_message_add_query(
		&b, "price", &(struct http_asker){ "192.0.2.7:1", "", "" },
		(struct http_time){ 1500, true },
		(struct bytes){ (const uint8_t *)data, strlen(data) });
	assert_int_equal(http_message_parse(b.data, b.len, &m), ERR_OK);
	assert_true(is_same_word("192.0.2.7:1", m.from.at, m.from.n));
	assert_int_equal(m.key.n, 0);
	assert_int_equal(m.time.within_ms, 1500);
	assert_true(m.time.no_cancel);
	assert_int_equal(m.body_bytes, strlen(data));
	assert_string_equal(buf_said(&b) + m.head_bytes, data);
	buf_free(&b);
}

/* --- results --- */

static void describe(void *text, const struct seedpeer_result *r)
{
	buf_fmt(text, "%s %s %s %d %d %s ", r->name, r->address, r->result,
		r->status, r->truncated, r->errors);
	buf_visible(text, r->data, r->size + 1);
	buf_char(text, '|');
}

TEST(results_keep_all_bytes)
{
	char json[] =
		"{\"ok\":false,\"summary\":\"1 of 2\"}\n"
		"{\"result\":\"ok\",\"status\":0,\"data\":"
		"\"a\\u0000\\\\u0000\","
		"\"truncated\":true,\"name\":\"n\",\"address\":\"a:1\"}\n"
		"{\"result\":\"timeout\",\"data\":\"f/8=\",\"stderr\":\"why\","
		"\"encoding\":\"base64\",\"name\":\"\",\"address\":\"b:2\"}\n";
	struct buf text = { 0 }, summary = { 0 };
	bool ok = true;

	assert_true(results_read_members(json, describe, &text, &ok, &summary));
	assert_false(ok);
	assert_string_equal(buf_said(&summary), "1 of 2");
	assert_string_equal(buf_said(&text),
			    "n a:1 ok 0 1  a\\x00\\u0000\\x00|"
			    " b:2 timeout -1 0 why \\x7f\\xff\\x00|");
	buf_free(&text);
	buf_free(&summary);
}
