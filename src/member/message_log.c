#include "member/message_log.h"

#include "wire/codec.h"

#include <string.h>

#define BINARY_SHOWN 8 /* unprintable bytes of a message that is no text */

struct lines {
	struct slice v;
	bool received;
	char head[ADDR_TEXT_MAX + 16]; /* up to the seq */
};

static inline char *add_number(char *at, const char *name, uint64_t value)
{
	at = stpcpy(at, name);
	return at + decimal_write(at, value);
}

/* Text in another encoding stays readable, and noise is cut short. */
static size_t binary_excerpt(const char *data, size_t n)
{
	size_t i = 0;

	for (unsigned unprintable = 0; i < n && unprintable < BINARY_SHOWN; i++)
		unprintable += (uint8_t)(data[i] - ' ') > '~' - ' ';
	return i;
}

static size_t describe(void *ctx, size_t index, char text[LOG_DETAILS_MAX])
{
	const struct lines *l = ctx;
	const struct batch *b = l->v.batch;
	uint64_t seq = l->v.first + index;
	size_t bytes = batch_item(b, seq)->data_bytes;
	size_t shown = bytes < LOG_TEXT_MAX ? bytes : LOG_TEXT_MAX;
	char *at = add_number(text, l->head, seq);

	if (l->received)
		at = add_number(at, " hops=", b->hops);
	at = add_number(at, " bytes=", bytes);
	*at++ = ' ';
	if (codec_copy_data(b, seq, at, shown))
		at += batch_item(b, seq)->base64_at > 0
			      ? binary_excerpt(at, shown)
			      : shown;
	return (size_t)(at - text);
}

void message_log(struct log *log, const struct slice *v,
		 const struct addr *from)
{
	struct lines l = { *v, from != NULL, "seq=" };

	if (!log_wants(log, LOG_INFO))
		return;
	if (from != NULL)
		(void)stpcpy(stpcpy(stpcpy(l.head, "origin="),
				    addr_text(&v->batch->run.addr).s),
			     " seq=");
	log_messages(log, from, (size_t)slice_count(v), describe, &l);
}
