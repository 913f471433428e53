#include "query/print.h"

#include "base/utf8.h"
#include "member/query.h"
#include "roster/snapshot.h"

#include <string.h>

void columns_fit(struct columns *c, const struct member_record *m)
{
	int name = (int)strlen(about_split(m->about).name);
	int address = (int)strlen(addr_text(&m->id.addr).s);

	if (name > c->name)
		c->name = name;
	if (address > c->address)
		c->address = address;
}

static void add_output(struct buf *out, const char *label, const struct buf *b)
{
	if (b->len == 0)
		return;
	buf_str(out, label);
	buf_visible(out, b->data, b->len - (b->data[b->len - 1] == '\n'));
}

static void add_details(const struct result *r, struct buf *out)
{
	if (*r->writer != '\0') {
		buf_str(out, " (by ");
		buf_visible(out, r->writer, strlen(r->writer));
		buf_char(out, ')');
	}
	if (r->failed > 0 || r->waiting > 0)
		buf_fmt(out, " (%llu failed, %llu waiting)",
			(unsigned long long)r->failed,
			(unsigned long long)r->waiting);
	if (*r->key != '\0')
		buf_str(out, "  ");
	buf_visible(out, r->key, strlen(r->key));
}

static void result_text(const struct result *r, struct columns c,
			struct buf *out)
{
	struct about about = about_split(r->member.about);

	buf_fmt(out, "%-*s  %-*s  %s", c.name,
		*about.name != '\0' ? about.name : "-", c.address,
		addr_text(&r->member.id.addr).s, r->word);
	if (r->status != 0)
		buf_fmt(out, " (status %u)", (unsigned)r->status);
	if (r->truncated)
		buf_str(out, " (truncated)");
	add_details(r, out);
	add_output(out, "  ", &r->output);
	add_output(out, "  stderr: ", &r->errors);
	buf_char(out, '\n');
}

/* Returns whether the data is UTF-8 without DEL and the C1 controls, which JSON
 * does not escape. */
static bool is_text(const struct buf *b)
{
	const unsigned char *p = (const unsigned char *)b->data;

	for (size_t i = 0; i < b->len; i++)
		if (p[i] == 0x7f || (i > 0 && p[i - 1] == 0xc2 && p[i] < 0xa0))
			return false;
	return utf8_valid(p, b->len);
}

static void add_field(struct buf *out, const char *name, const char *text)
{
	if (*text == '\0')
		return;
	buf_fmt(out, "\"%s\":", name);
	buf_json_visible(out, text, strlen(text));
	buf_char(out, ',');
}

static void result_json(const struct result *r, struct buf *out)
{
	struct buf text = { 0 };

	buf_fmt(out, "{\"result\":\"%s\",", r->word);
	if (r->has_status)
		buf_fmt(out, "\"status\":%u,", (unsigned)r->status);
	add_field(out, "key", r->key);
	add_field(out, "writer", r->writer);
	if (r->has_counts)
		buf_fmt(out, "\"failed\":%llu,\"waiting\":%llu,",
			(unsigned long long)r->failed,
			(unsigned long long)r->waiting);
	buf_str(out, "\"data\":");
	if (r->output.len == 0) {
		buf_str(out, "\"\"");
	} else if (is_text(&r->output)) {
		buf_json(out, r->output.data, r->output.len);
	} else {
		(void)query_encode(&r->output, &text);
		buf_json(out, text.data, text.len);
		buf_str(out, ",\"encoding\":\"base64\"");
	}
	if (r->errors.len > 0) {
		buf_str(out, ",\"stderr\":");
		(is_text(&r->errors) ? buf_json : buf_json_visible)(
			out, r->errors.data, r->errors.len);
	}
	buf_fmt(out, ",\"truncated\":%s,", r->truncated ? "true" : "false");
	snapshot_record_json(out, &r->member);
	out->failed |= text.failed;
	buf_free(&text);
}

void result_print(const struct result *r, bool json, struct columns c,
		  struct buf *out)
{
	if (json)
		result_json(r, out);
	else
		result_text(r, c, out);
}
