#include "engine/delivery/format.h"

#include "base/payload64.h"
#include "io/os/clock.h"
#include "io/os/complain.h"
#include "wire/codec.h"

#include <stdlib.h>
#include <string.h>

static void add_data(struct buf *b, const uint8_t *frame,
		     const struct msg_message *m)
{
	if (m->data != nullptr) {
		payload64_json(b, m->data, m->data_bytes, m->base64);
		return;
	}
	buf_char(b, '"');
	buf_add(b, frame + m->base64_at, payload64_size(m->data_bytes));
	buf_str(b, "\",\"encoding\":\"base64\"");
}

void output_json(struct buf *b, const struct slice *one, int hops)
{
	const struct batch *of = one->batch;
	struct message m;

	if (codec_skim(of, one->first, &m) != ERR_OK) {
		b->failed = true;
		return;
	}
	buf_fmt(b,
		"{\"id\":\"%s\",\"origin\":\"%s\",\"incarnation\":%llu,"
		"\"seq\":%llu,\"time_ms\":%lld,",
		hash_text(batch_id(of, one->first)).s,
		addr_text(&of->run.addr).s,
		(unsigned long long)of->run.incarnation,
		(unsigned long long)one->first, (long long)m.message.time_ms);
	if (hops != OUTPUT_NO_HOPS) {
		buf_str(b, "\"hops\":");
		buf_u64(b, (uint64_t)hops);
		buf_char(b, ',');
	}
	buf_str(b, "\"data\":");
	add_data(b, of->bytes + batch_item(of, one->first)->at, &m.message);
	if (of->key[0] != '\0')
		buf_fmt(b, ",\"origin_key\":\"%s\"", of->key);
	if (m.message.topic.n > 0)
		buf_fmt(b, ",\"topic\":\"%.*s\"", (int)m.message.topic.n,
			m.message.topic.at);
	if (m.message.ttl_ms != 0)
		buf_fmt(b, ",\"ttl_ms\":%lld", (long long)m.message.ttl_ms);
	message_clear(&m);
}

/* A message stays a line. */
static void format_plain(struct buf *b, const uint8_t *data, size_t n)
{
	while (n > 0) {
		const uint8_t *nl = memchr(data, '\n', n);
		size_t len = nl != NULL ? (size_t)(nl - data) : n;

		buf_add(b, data, len);
		if (nl == NULL)
			return;
		buf_str(b, "\\n");
		data += len + 1;
		n -= len + 1;
	}
}

void output_format(struct buf *b, const struct slice *one, bool json,
		   bool terminal)
{
	struct message m;
	const uint8_t *data;
	size_t n;

	if (json) {
		output_json(b, one, one->batch->hops);
		buf_str(b, "}\n");
		return;
	}
	data = codec_data(one->batch, one->first, &n, &m);
	if (data == NULL)
		b->failed = true;
	else if (terminal)
		buf_visible(b, data, n);
	else if (m.memory ==
		 NULL) /* as it was sent: a newline would be escaped */
		buf_add(b, data, n);
	else
		format_plain(b, data, n);
	buf_char(b, '\n');
	free(m.memory);
}

/* Who reads JSON finds every gap among the messages; what nobody had is no
 * trouble of his that stderr should tell him of as well. */
void output_format_gap(struct buf *b, const struct range *r, bool nobody,
		       bool json)
{
	struct addr_text origin = addr_text(&r->run.addr);

	if (json)
		buf_fmt(b,
			"{\"event\":\"gap\",\"origin\":\"%s\","
			"\"incarnation\":%llu,\"first\":%llu,\"last\":%llu}\n",
			origin.s, (unsigned long long)r->run.incarnation,
			(unsigned long long)r->first,
			(unsigned long long)r->last);
	if (json && nobody)
		return;
	complain("peer: %llu messages %s: %s seq %llu to %llu\n",
		 (unsigned long long)(r->last - r->first + 1),
		 nobody ? "lost in the network, no longer available from any "
			  "peer"
			: "not printed, stdout was not read or "
			  "memory is short",
		 origin.s, (unsigned long long)r->first,
		 (unsigned long long)r->last);
}

/* The same of whole runs: nobody knows whose they were, or how many. */
void output_format_missed(struct buf *b, const struct period *v, bool json)
{
	if (json) {
		buf_fmt(b,
			"{\"event\":\"missed\",\"from_ms\":%lld,"
			"\"to_ms\":%lld}\n",
			(long long)v->from_ms, (long long)v->to_ms);
		return;
	}
	complain("peer: messages from %s to %s lost in the network, no longer "
		 "available from any peer\n",
		 clock_text(v->from_ms).s, clock_text(v->to_ms).s);
}
