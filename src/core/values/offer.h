/* The sending side of bulk (R25): offers the records of large writes in chunks,
 * and sends those that a neighbor fetches. Pure. */
#ifndef CORE_VALUES_OFFER_H
#define CORE_VALUES_OFFER_H

#include "core/values/value_link.h"

/* Marks the new records that belong to a large write as bulk. */
void offer_classify(struct value_exchange *x);
/* Sends the link its next offer, or the next part of what it fetches. */
void offer_serve(struct step *s, uint8_t slot);
void offer_on_fetch(struct step *s, uint8_t slot, const struct msg_fetch *m);
/* Has the link sent all held records, without an offer. */
void offer_push(struct value_exchange *x, uint8_t slot);

static inline uint64_t writer_bits(const struct value *v)
{
	return UINT64_C(1) << v->writer % 64 | UINT64_C(1) << v->writer / 64;
}

static inline bool is_held(const struct held *h, const struct value *v)
{
	return v->bulk || (writer_bits(v) & ~h->writers) == 0;
}

#endif
