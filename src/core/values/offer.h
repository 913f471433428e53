/* Sends large writes ("bulk", R25): offers their records in chunks, and sends
 * the chunks that a neighbor asks for. Pure. */
#ifndef CORE_VALUES_OFFER_H
#define CORE_VALUES_OFFER_H

#include "core/values/value_link.h"

/* Marks the new records that belong to a large write as bulk. */
void offer_mark_large_writes(struct value_exchange *x);
/* Sends the neighbor the next offer, or more of the chunks that it asked
 * for. */
void offer_send_next(struct step *s, uint8_t slot);
void offer_on_fetch(struct step *s, uint8_t slot, const struct msg_fetch *m);
/* Schedules all records held for the link to be sent without a further
 * offer. */
void offer_flush_held(struct value_exchange *x, uint8_t slot);

static inline uint64_t writer_bloom_bits(const struct value *v)
{
	return UINT64_C(1) << v->writer % 64 | UINT64_C(1) << v->writer / 64;
}

static inline bool is_held_for_offer(const struct held *h,
				     const struct value *v)
{
	return v->bulk || (writer_bloom_bits(v) & ~h->writers) == 0;
}

#endif
