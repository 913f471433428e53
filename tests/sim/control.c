#include "sim/control.h"

#include "sim/sim.h"
#include "wire/codec.h"

#include <stdlib.h>
#include <string.h>

static struct range_list *ranges_of(struct msg_have *m)
{
	if (m->lacks.n > 0)
		return &m->lacks;
	return m->awaits.n > 0 ? &m->awaits : &m->ranges;
}

/* The lists of a message, as (place of the pointer, bytes). */
static size_t list_of(struct message *m, const void ***list)
{
	switch (m->type) {
	case MSG_PEER_LIST:
		*list = (const void **)&m->peer_list.peers.v;
		return m->peer_list.peers.n * sizeof(struct addr);
	case MSG_PEER_REPLY:
		*list = (const void **)&m->peer_reply.redirect.v;
		return m->peer_reply.redirect.n * sizeof(struct addr);
	case MSG_HAVE:
		if (m->have.sums.n > 0) {
			*list = (const void **)&m->have.sums.at;
			return m->have.sums.n;
		}
		if (m->have.ages.n > 0) {
			*list = (const void **)&m->have.ages.v;
			return m->have.ages.n * sizeof(struct run_ages);
		}
		*list = (const void **)&ranges_of(&m->have)->v;
		return ranges_of(&m->have)->n * sizeof(struct range);
	case MSG_GET_DATA:
		*list = (const void **)&m->get_data.ranges.v;
		return m->get_data.ranges.n * sizeof(struct range);
	case MSG_NOT_FOUND:
		*list = (const void **)&m->not_found.ranges.v;
		return m->not_found.ranges.n * sizeof(struct range);
	case MSG_GRAFT:
	case MSG_PRUNE:
		*list = (const void **)&m->graft.runs.v;
		return m->graft.runs.n * sizeof(struct identity);
	case MSG_GET_IDS:
	case MSG_IDS:
	case MSG_IDS_END:
	case MSG_GET_CELLS:
	case MSG_CELLS:
	case MSG_EQUAL_CELLS:
		*list = (const void **)&m->ids.bytes.at;
		return m->ids.bytes.n;
	case MSG_OFFER:
		*list = (const void **)&m->offer.chunks.at;
		return m->offer.chunks.n;
	case MSG_VALUES:
		*list = (const void **)&m->values.records.at;
		return m->values.records.n;
	default:
		*list = NULL;
		return 0;
	}
}

static void mix_text(struct sim *s, const struct batch *b)
{
	size_t n = batch_body_bytes(b, 1);
	uint64_t word;

	sim_mix(s, n);
	for (size_t i = 0; i < n; i += sizeof word) {
		word = 0;
		memcpy(&word, batch_body(b, 1) + i,
		       n - i < sizeof word ? n - i : sizeof word);
		sim_mix(s, word);
	}
}

struct control *control_new(struct sim *s, const struct message *m)
{
	struct message copy = *m;
	const void **list;
	size_t bytes = list_of(&copy, &list);
	struct control *c = sim_alloc(1, sizeof *c + bytes);
	struct batch *b = NULL;
	enum err e = codec_encode(m, &b);

	c->refs = 1;
	c->m = *m;
	c->m.memory = NULL;
	list_of(&c->m, &list);
	if (bytes > 0) {
		memcpy(c + 1, *list, bytes);
		*list = c + 1;
	}
	if (e != ERR_OK) {
		check_failed(s, "codec", "a %s that cannot be encoded: %s",
			     message_name(m->type), err_text(e));
		return c;
	}
	c->bytes = b->items[1].at;
	mix_text(s, b);
	if (s->options.through_codec)
		c->frame = b;
	else
		batch_release(b);
	return c;
}

struct control *control_hold(struct control *c)
{
	c->refs++;
	return c;
}

void control_release(struct control *c)
{
	if (c == NULL || --c->refs > 0)
		return;
	batch_release(c->frame);
	free(c);
}

void control_try(struct sim *s, const struct message *m)
{
	struct message out = { .type = MSG_BYE };
	struct control *c;

	if (!s->options.through_codec)
		return;
	c = control_new(s, m);
	control_open(s, c, &out);
	message_clear(&out);
	control_release(c);
}

void control_open(struct sim *s, const struct control *c, struct message *out)
{
	const char *why = "";

	if (c->frame == NULL) {
		*out = c->m;
	} else if (codec_decode(batch_body(c->frame, 1),
				batch_body_bytes(c->frame, 1), out, &why) != ERR_OK) {
		check_failed(s, "codec", "a %s that cannot be decoded: %s",
			     message_name(c->m.type), why);
		*out = c->m;
	}
}
