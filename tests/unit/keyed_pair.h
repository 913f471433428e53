/* Both ends of a keyed channel, with fixed secrets. */
#ifndef TEST_KEYED_PAIR_H
#define TEST_KEYED_PAIR_H

#include "test.h"

#include "wire/channel.h"

static inline void keyed_pair(struct channel *dialer, struct channel *acceptor)
{
	uint8_t first[CHANNEL_FIRST_BYTES], second[CHANNEL_SECOND_BYTES];
	const uint8_t secret[KEY_BYTES] = { 1 };
	struct keyring ring = { .n = 1 };
	struct key_id id;
	struct noise x;

	channel_dial(&x, &ring.v[0], CHANNEL_TO_PEER, secret, first);
	assert_int_equal(channel_answer(&ring, CHANNEL_TO_PEER, secret, first,
					second, acceptor, &id),
			 ERR_OK);
	assert_int_equal(channel_dialed(&x, &ring.v[0], second, dialer),
			 ERR_OK);
}

/* The result belongs to the channel. */
static inline struct iovec seal_bytes(struct channel *c, const void *data,
				      size_t n)
{
	struct iovec in = { (void *)data, n };
	const struct iovec *out = NULL;
	int count = 0;

	assert_int_equal(channel_seal(c, &in, 1, &out, &count), ERR_OK);
	return *out;
}

#endif
