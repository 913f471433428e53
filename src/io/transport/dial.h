/* Connections to members: direct, or through a seed if the address is relayed
 * (R28). They block. The errors are those of talk_open. For a relayed address,
 * ERR_REFUSED means that no seed has a line to it, and ERR_NO_RELAY that no
 * seed could be used, which says nothing about the member.
 *
 * `from` is as for talk_open_from, or NULL. */
#ifndef IO_DIAL_H
#define IO_DIAL_H

#include "io/transport/talk.h"

/* Connects without a handshake; talk_hail must follow. */
enum err MUST_CHECK dial_connect(struct talk *t, const struct greeting *g,
				 const struct addr *from, const struct addr *to,
				 struct waker *w, int64_t deadline_ms);
/* Connects, and runs the handshake with the primary key. */
enum err MUST_CHECK dial_open(struct talk *t, const struct greeting *g,
			      const struct addr *from, const struct addr *to,
			      struct waker *w, int64_t deadline_ms);
/* Tries each key in turn. While a key is replaced, some members have only the
 * old one and some only the new one. */
enum err MUST_CHECK dial_open_any(struct talk *t, const struct greeting *g,
				  const struct addr *from,
				  const struct addr *to, struct waker *w,
				  int64_t deadline_ms);

#endif
