/* Connections to members: direct, through the LAN or through a seed (R28). */
#ifndef IO_DIAL_H
#define IO_DIAL_H

#include "io/transport/talk.h"

enum dial_route { ROUTE_DIRECT, ROUTE_LAN, ROUTE_SEED };

struct dialing {
	const struct greeting *greeting;
	const struct addr *to;
	struct waker *waker;
	int64_t within_ms; /* for each route that is tried */
	struct addr from;  /* as for talk_open_from */
	bool any_key;      /* not only the primary one, as during a rotation */
	bool any_member;   /* as a last resort, accept another member there */
	bool unlisted;     /* no seed would dial this address */
	bool lasting;      /* a direct route is worth a second attempt */
	const struct signer *signer; /* NULL, or it proves `self` first */
	struct identity self;
	/* A Liveliness or a Look, whose reply shows who has answered; NULL for
	 * a plain Liveliness. Without `reply` it is sent only for that check,
	 * and a plain Liveliness follows it, which every release answers. */
	const struct message *request;
	struct message *reply;

	enum dial_route route; /* result */
	int64_t rtt_ms;        /* result: of the request */
	struct addr tried;     /* private: the remembered LAN address */
};

/* Connects, runs the handshake and sends the request. The errors are those of
 * talk_open and talk_ask, ERR_OTHER_MEMBER, and for a relayed address those of
 * relay_search. After an error the talk is closed. */
enum err MUST_CHECK dial_open(struct talk *t, struct dialing *d);

#endif
