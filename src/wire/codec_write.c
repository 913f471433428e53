#include "wire/codec.h"

#include "base/buf.h"
#include "base/payload64.h"
#include "wire/codec_message.h"
#include "wire/schema.h"

#include <string.h>

/* Room for most messages, a list of 32 peers among them: buffers that grow
 * cost a lock of malloc's each time, since threads share its heaps. */
#define FIRST_BYTES 1024

static uint64_t load(const void *at, size_t size)
{
	uint32_t narrow;
	uint64_t v;

	if (size == sizeof narrow) {
		memcpy(&narrow, at, sizeof narrow);
		return narrow;
	}
	memcpy(&v, at, sizeof v);
	return v;
}

/* -- Writing. The first error stays; what would be refused when read is not
 * written. cJSON's own printing is not used: it rounds 2^53-1. -- */

struct writer {
	struct buf buf;
	enum err err;
};

static void fail(struct writer *w, enum err e)
{
	if (w->err == ERR_OK)
		w->err = e;
}

static void write_integer(struct writer *w, uint64_t v, uint64_t lo,
			  uint64_t hi)
{
	if (v < lo || v > hi)
		fail(w, ERR_RANGE);
	buf_u64(&w->buf, v);
}

/* Of a text that needs no escapes. */
static void write_text(struct writer *w, const char *text)
{
	buf_char(&w->buf, '"');
	buf_str(&w->buf, text);
	buf_char(&w->buf, '"');
}

static void write_address(struct writer *w, const struct addr *a)
{
	struct buf *b = &w->buf;

	if (addr_is_none(a) || a->port == 0)
		fail(w, ERR_RANGE);
	/* In place: most of a seed's work is to write addresses. */
	if (!buf_reserve(b, ADDR_TEXT_MAX + 2))
		return;
	b->data[b->len++] = '"';
	b->len += addr_format(a, b->data + b->len);
	b->data[b->len++] = '"';
}

static void write_name(struct writer *w, const char *name)
{
	if (network_is_name(name, strnlen(name, NETWORK_MAX)))
		write_text(w, name);
	else
		fail(w, ERR_RANGE);
}

static void write_digits(struct writer *w, const char *digits, size_t n)
{
	buf_char(&w->buf, '"');
	if (message_is_digits(digits, n))
		buf_add(&w->buf, digits, n);
	else
		fail(w, ERR_RANGE);
	buf_char(&w->buf, '"');
}

static void write_string(struct writer *w, const struct plain_text *t)
{
	if (t->at == NULL || json_size(t->at, t->n) != t->n + 2)
		fail(w, ERR_RANGE);
	else
		buf_json(&w->buf, t->at, t->n);
}

static void write_bytes(struct writer *w, const struct bytes *b)
{
	buf_char(&w->buf, '"');
	payload64_add(&w->buf, b->at, b->n);
	buf_char(&w->buf, '"');
}

static void write_word(struct writer *w, const struct field *f, uint64_t v)
{
	if (v > f->hi)
		fail(w, ERR_RANGE);
	else
		write_text(w, f->words[v]);
}

static void write_run(struct writer *w, const struct identity *run)
{
	write_address(w, &run->addr);
	buf_char(&w->buf, ',');
	write_integer(w, run->incarnation, 1, SEQ_MAX);
}

static void write_range(struct writer *w, const struct range *r)
{
	write_run(w, &r->run);
	buf_char(&w->buf, ',');
	write_integer(w, r->first, 1, SEQ_MAX);
	buf_char(&w->buf, ',');
	write_integer(w, r->last, r->first, SEQ_MAX);
}

static void write_about(struct writer *w, const char *about)
{
	if (about_is_valid(about))
		write_text(w, about);
	else
		fail(w, ERR_RANGE);
}

static void write_record(struct writer *w, const struct member_record *m)
{
	if (m->state > MEMBER_REPORTED)
		fail(w, ERR_RANGE);
	write_run(w, &m->id);
	buf_char(&w->buf, ',');
	write_text(w, member_state_name(m->state));
	buf_char(&w->buf, ',');
	write_about(w, m->about);
}

static void write_ages(struct writer *w, const struct run_ages *a)
{
	write_run(w, &a->run);
	buf_char(&w->buf, ',');
	write_integer(w, a->gone, 0, SEQ_MAX);
	for (size_t i = 0; i < a->n; i++) {
		buf_char(&w->buf, ',');
		write_integer(w, a->stamps[i].seq,
			      i > 0 ? a->stamps[i - 1].seq + 1 : 1, SEQ_MAX);
		buf_char(&w->buf, ',');
		write_integer(w, (uint64_t)a->stamps[i].ms, 0, SEQ_MAX);
	}
}

static void write_element(struct writer *w, const struct field *f,
			  const void *at)
{
	if (f->kind == KIND_ADDRESSES) {
		write_address(w, at);
		return;
	}
	buf_char(&w->buf, '[');
	if (f->kind == KIND_RANGES)
		write_range(w, at);
	else if (f->kind == KIND_AGES)
		write_ages(w, at);
	else if (f->kind == KIND_MEMBERS)
		write_record(w, at);
	else
		write_run(w, at);
	buf_char(&w->buf, ']');
}

static void write_list(struct writer *w, const struct field *f, const void *at)
{
	struct any_list list;

	memcpy(&list, at, sizeof list);
	if (list.n > f->hi) {
		fail(w, ERR_TOO_LONG);
		return;
	}
	buf_char(&w->buf, '[');
	for (size_t i = 0; i < list.n; i++) {
		if (i > 0)
			buf_char(&w->buf, ',');
		write_element(w, f, (const char *)list.v + i * element_size(f));
	}
	buf_char(&w->buf, ']');
}

static void write_value(struct writer *w, const struct field *f,
			const struct message *m)
{
	const void *at = (const char *)m + f->offset;

	switch (f->kind) {
	case KIND_INTEGER:
		write_integer(w, load(at, f->size), f->lo, f->hi);
		break;
	case KIND_WORD:
		write_word(w, f, load(at, f->size));
		break;
	case KIND_BOOLEAN:
		buf_str(&w->buf, *(const bool *)at ? "true" : "false");
		break;
	case KIND_ADDRESS:
		write_address(w, at);
		break;
	case KIND_HASH:
		write_text(w, hash_text(*(const struct hash *)at).s);
		break;
	case KIND_NAME:
		write_name(w, at);
		break;
	case KIND_TOPIC:
	case KIND_STRING:
		write_string(w, at);
		break;
	case KIND_DIGITS:
		write_digits(w, *(const char *const *)at, f->hi);
		break;
	case KIND_ABOUT_ARRAY:
		write_about(w, at);
		break;
	case KIND_BYTES:
	case KIND_RECORDS:
		write_bytes(w, at);
		break;
	case KIND_ABOUT:
		write_about(w, *(const char *const *)at);
		break;
	case KIND_AGES:
	case KIND_MEMBERS:
	case KIND_ADDRESSES:
	case KIND_RANGES:
	case KIND_RUNS:
		write_list(w, f, at);
		break;
	case KIND_DATA: /* message_write does it */
		break;
	}
}

static bool is_written(const struct field *f, const struct message *m)
{
	static const char zero[ABOUT_MAX + 1]; /* the largest of these */
	const bool *flag = (const bool *)((const char *)m + f->flag);

	switch (f->presence) {
	case ALWAYS:
	case LENIENT:
		return true;
	case IF_SET:
	case IF_VALID:
		return memcmp((const char *)m + f->offset, zero, f->size) != 0;
	case MARKS:
	case WITH:
		return *flag;
	case WITHOUT:
		return !*flag;
	}
	return false;
}

static void write_message(struct writer *w, const struct message *m)
{
	const struct schema *s = &schemas[m->type];

	buf_str(&w->buf, "{\"type\":");
	write_text(w, message_name(m->type));
	for (const struct field *f = s->fields; f < s->fields + s->n; f++) {
		if (!is_written(f, m))
			continue;
		buf_char(&w->buf, ',');
		write_text(w, f->key);
		buf_char(&w->buf, ':');
		write_value(w, f, m);
	}
	buf_char(&w->buf, '}');
}

static enum err encode_message(const struct msg_message *m, struct batch **out)
{
	struct batch_item items[2];
	struct buf b = { 0 };
	enum err e = codec_append(&b, m, items);

	if (e == ERR_OK) {
		*out = batch_new((uint8_t *)b.data, items, 1);
		e = *out != NULL ? ERR_OK : ERR_NOMEM;
	}
	if (e == ERR_OK) {
		(*out)->run = m->origin;
		(*out)->first = m->seq;
		(*out)->expires = m->ttl_ms != 0;
		if (m->is_signed)
			memcpy((*out)->key, m->key, SIGN_KEY_TEXT);
	}
	buf_free(&b);
	return e;
}

static enum err make_frame(struct writer *w, struct batch **out)
{
	struct frame_head head = { .body_bytes = (uint32_t)w->buf.len -
						 FRAME_HEAD_BYTES };
	struct batch_item items[2] = { { 0 }, { .at = (uint32_t)w->buf.len } };

	frame_head_write(&head, (uint8_t *)w->buf.data);
	*out = batch_new((uint8_t *)w->buf.data, items, 1);
	return *out != NULL ? ERR_OK : ERR_NOMEM;
}

enum err codec_encode(const struct message *m, struct batch **out)
{
	static const char head[FRAME_HEAD_BYTES];
	struct writer w = { .err = ERR_OK };

	if ((unsigned)m->type >= MSG_TYPES)
		return ERR_RANGE;
	if (m->type == MSG_MESSAGE)
		return encode_message(&m->message, out);
	buf_reserve(&w.buf, FIRST_BYTES);
	buf_add(&w.buf, head, sizeof head);
	write_message(&w, m);
	if (w.buf.failed)
		fail(&w, ERR_NOMEM);
	else if (w.buf.len > FRAME_HEAD_BYTES + FRAME_BODY_MAX)
		fail(&w, ERR_TOO_LONG);
	if (w.err == ERR_OK)
		w.err = make_frame(&w, out);
	buf_free(&w.buf);
	return w.err;
}
