/* Sends a signed and encrypted script to the machines of an open `asking`. It
 * first collects a one-time ticket from each, and signs the script together
 * with the tickets, so that it cannot be replayed. pure/sealed.h describes the
 * encryption, and pure/addressee.h whose ticket counts. */
#ifndef DEPLOY_SEALED_ASK_H
#define DEPLOY_SEALED_ASK_H

#include "deploy/client/ask.h"

/* How long an agent may take for an answer that runs no command. */
#define SEALED_ASK_PATIENCE_MS 10000
/* Extra time for the answer of a command that has hit its timeout. */
#define SEALED_ASK_GRACE_MS 5000

/* Signs with a->key in the namespace `space`, and waits as ask_send_and_wait
 * does. Afterwards each entry of k->at has a result. It fails, and has sent no
 * script, if it cannot sign or cannot read the recorded machine keys. */
bool sealed_ask(struct asking *k, const struct arguments *a,
		const struct buf *script, const char *space,
		int64_t patience_ms);

#endif
