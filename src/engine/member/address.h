/* Which address this peer listens on, and which one others are to dial. */
#ifndef MEMBER_ADDRESS_H
#define MEMBER_ADDRESS_H

#include "core/node.h"
#include "io/net/sock.h"

/* The addresses of one name. */
struct places {
	struct addr v[SOCK_RESOLVE_MAX];
	size_t n;
};

/* All return ERR_CONFIG or ERR_RESOLVER, and in *why a sentence about what is
 * wrong, or, with ERR_OK, worth knowing. May block in name look-ups; main
 * thread, before any other. */
enum err address_listen(const struct config *c, struct places *listen,
			struct buf *why);
/* That of [peer] advertise, if it is set. */
enum err address_advertised(const struct config *c, struct addr *self,
			    struct buf *why);
/* Fills in the node's identity, config, and source of chance. bound is the
 * first place it listens at, with its real port. */
enum err address_self(const struct config *c, const struct places *listen,
		      const struct addr *bound, struct node_options *out,
		      struct buf *why);
/* Applies [store] use_relay to the result of address_self (R28). */
void address_relayed(const struct config *c, bool daemon,
		     struct node_options *out);
/* Replaces a loopback address with an interface's, if all seeds are this
 * machine's own name, and therefore see only loopback. May block. */
void address_outward(const struct config *c, struct addr *a);

#endif
