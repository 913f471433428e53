/* Who somebody is: signatures with a key of his own (Ed25519).
 *
 * The key of a network says who is a member; this one says which. Two things
 * are signed, each a short text and what it is about (protocol.md 7): a
 * Message, so that its origin and its words are what they were however it
 * came; and the handshake of a connection, so that the other end is the run it
 * says it is. Pure; a signer is constant, any thread.
 */
#ifndef WIRE_PROOF_H
#define WIRE_PROOF_H

#include "wire/message.h"

struct signer {
	uint8_t secret[SIGN_SECRET_BYTES];
	char key[SIGN_KEY_TEXT + 1]; /* the public one */
};

void signer_init(struct signer *s, const uint8_t seed[KEY_BYTES]);
void signer_wipe(struct signer *s);

/* Signs what m says. m->signature points to `text` then. */
void proof_sign(const struct signer *s, struct msg_message *m,
		char text[SIGNATURE_TEXT + 1]);
/* After that: adds m->signature2, which also covers the topic, or that there is
 * none. */
void proof_sign_topic(const struct signer *s, struct msg_message *m,
		      char text[SIGNATURE_TEXT + 1]);
/* Is it signed, by the key it names? 50 us, and 2 for each KiB of data. */
bool MUST_CHECK proof_holds(const struct msg_message *m);

/* A connection: its handshake's hash (struct channel), and who we are on it.
 * dialed: by whom the proof is of. */
struct proof_link {
	const uint8_t *hash; /* HASH_FULL_BYTES */
	bool dialed;
};
/* m names itself; the rest is filled in, its proof in text. */
void proof_introduce(const struct signer *s, const struct proof_link *l,
		     struct msg_identity *m, char text[SIGNATURE_TEXT + 1]);
bool MUST_CHECK proof_is_his(const struct proof_link *l,
			     const struct msg_identity *m);

#endif
