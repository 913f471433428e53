#include "records.h"
#include "texts.h"

#include "wire/json_line.h"

/* Version 258, the key "a.b", the writer "w" and two bytes of data. */
static const uint8_t sample[] = { 0, 0, 0, 0, 0,   0,   1,   2,   0, 3, 1,
				  0, 0, 0, 2, 'a', '.', 'b', 'w', 0, 0 };

static bool is_valid(const uint8_t *bytes, size_t n)
{
	uint8_t *copy = exact_copy(bytes, n);
	bool valid = records_are_valid((struct bytes){ copy, n });

	free(copy);
	return valid;
}

TEST(has_the_documented_bytes)
{
	struct record r = first_record((struct bytes){ sample, sizeof sample });
	struct buf b = { 0 };

	assert_int_equal(r.version, 258);
	assert_text(r.key, "a.b");
	assert_text(r.writer, "w");
	assert_ptr_equal(r.data.at, sample + sizeof sample - 2);
	assert_int_equal(r.data.n, 2);
	add_record(&b, "a.b", 258, 2);
	assert_int_equal(b.len, sizeof sample);
	assert_memory_equal(b.data, sample, sizeof sample);
	buf_free(&b);
}

TEST(is_invalid_if_cut_short_or_damaged)
{
	static const struct {
		size_t at;
		uint8_t byte;
	} damage[] = { { 1, 0x20 }, { 8, 1 },    { 8, 2 },    { 9, 255 },
		       { 11, 255 }, { 14, 1 },   { 15, '.' }, { 15, '*' },
		       { 17, 0 },   { 18, ' ' }, { 18, '"' }, { 18, '\\' },
		       { 18, 127 }, { 18, 0xc3 } };
	uint8_t copy[sizeof sample];

	for (size_t n = 1; n <= sizeof sample; n++)
		assert_int_equal(is_valid(sample, n), n == sizeof sample);
	EACH_ROW (i, damage) {
		memcpy(copy, sample, sizeof copy);
		copy[damage[i].at] = damage[i].byte;
		assert_false(is_valid(copy, sizeof copy));
	}
}

TEST(keeps_its_limits)
{
	static const char name[WRITER_MAX + 2] =
		"01234567890123456789012345678901234567890123456789012345678901"
		"23";

	for (unsigned over = 0; over < 2; over++) {
		struct buf b[3] = { { 0 } };

		add_record(&b[0], "k", SEQ_MAX + over, DELETED);
		add_record(&b[1], "k", 1, VALUE_MAX + over);
		record_add(&b[2],
			   &(struct record){
				   text_of("k"),
				   .writer = { name, WRITER_MAX + over } });
		EACH_ROW (i, b) {
			assert_int_equal(records_are_valid(bytes_of(&b[i])),
					 !over);
			buf_free(&b[i]);
		}
	}
}

static enum value_status status_of(enum value_action action, const char *keys,
				   size_t data_bytes)
{
	static uint8_t data[VALUE_MAX + 1];
	struct msg_value_request q = { action, text_of(keys),
				       .data = { data, data_bytes } };

	memcpy(data, sample, sizeof sample);
	return value_request_check(&q).status;
}

TEST(checks_a_request_by_its_action)
{
	assert_int_equal(status_of(VALUE_GET, "a.b", 0), VALUE_OK);
	assert_int_equal(status_of(VALUE_GET, "a.*", 0), VALUE_INVALID);
	assert_int_equal(status_of(VALUE_DELETE, NULL, 0), VALUE_INVALID);
	assert_int_equal(status_of(VALUE_LIST, NULL, 0), VALUE_OK);
	assert_int_equal(status_of(VALUE_LIST, "a.* b.>", 0), VALUE_OK);
	assert_int_equal(status_of(VALUE_FOLLOW, "a.>.b", 0), VALUE_INVALID);
	assert_int_equal(status_of(VALUE_PUT, "a", VALUE_MAX), VALUE_OK);
	assert_int_equal(status_of(VALUE_PUT, "a", VALUE_MAX + 1),
			 VALUE_TOO_LARGE);
	assert_int_equal(status_of(VALUE_IMPORT, NULL, sizeof sample),
			 VALUE_OK);
	assert_int_equal(status_of(VALUE_IMPORT, NULL, sizeof sample + 1),
			 VALUE_INVALID);
}

static const char *read_value(const char *line, size_t n, struct buf *b)
{
	struct buf key = { 0 };
	const char *why =
		json_line_read_value(line, n, b, &(bool){ false }, &key);

	buf_free(&key);
	return why;
}

static const char *read_line(const char *text, struct buf *b)
{
	return read_value(json(text), strlen(text), b);
}

TEST(is_read_from_a_json_line)
{
	struct buf b = { 0 };
	struct bytes rest;
	struct record r;

	assert_null(read_line(
		"{'key':'\\u0061','data':'x\\n','version':7,'writer':'w'}",
		&b));
	assert_null(read_line(
		"{'key':'b','data':'AP8=','encoding':'base64','deleted':false}",
		&b));
	assert_null(read_line("{'key':'c','deleted':true,'data':'x'}", &b));
	rest = bytes_of(&b);
	assert_true(records_are_valid(rest));
	assert_true(record_next(&rest, &r));
	assert_text(r.key, "a");
	assert_int_equal(r.version, 0);
	assert_int_equal(r.writer.n, 0);
	assert_int_equal(r.data.n, 2);
	assert_memory_equal(r.data.at, "x\n", 2);
	assert_true(record_next(&rest, &r));
	assert_int_equal(r.data.n, 2);
	assert_memory_equal(r.data.at, "\0\xff", 2);
	assert_true(record_next(&rest, &r));
	assert_true(r.deleted);
	assert_int_equal(rest.n, 0);
	buf_free(&b);
}

TEST(is_not_read_from_an_invalid_line)
{
	static const char *const lines[] = {
		"[]",
		"{'key':'a'",
		"{'data':''}",
		"{'key':1,'data':''}",
		"{'key':'','data':''}",
		"{'key':'a.*','data':''}",
		"{'key':'a'}",
		"{'key':'a','deleted':false}",
		"{'key':'a','data':'x','deleted':'true'}",
		"{'key':'a','data':'x','deleted':1}",
		"{'key':'a','data':'x','deleted':[true]}",
		"{'key':'a','data':'x','encoding':true}",
		"{'key':'a','data':1}",
		"{'key':'a','data':'A','encoding':'base64'}",
		"{'key':'a','data':'','encoding':'hex'}",
	};
	struct buf b = { 0 };

	EACH_ROW (i, lines)
		assert_non_null(read_line(lines[i], &b));
	assert_int_equal(b.len, 0);
}

static bool is_read(size_t key_bytes, size_t data_bytes)
{
	struct buf line = { 0 }, b = { 0 };
	bool read;

	buf_fmt(&line, "{\"key\":\"%0*d\",\"data\":\"%0*d\"}", (int)key_bytes,
		0, (int)data_bytes, 0);
	read = read_value(line.data, line.len, &b) == NULL;
	assert_int_equal(b.len,
			 read ? RECORD_HEAD_BYTES + key_bytes + data_bytes : 0);
	buf_free(&line);
	buf_free(&b);
	return read;
}

TEST(is_read_from_a_line_up_to_its_limits)
{
	assert_true(is_read(TOPIC_MAX, VALUE_MAX));
	assert_false(is_read(TOPIC_MAX + 1, 1));
	assert_false(is_read(1, VALUE_MAX + 1));
}
