/* One question to one seed.
 * Moved from member/seed_talk.c. */
#include "io/transport/seed_talk.h"

#include "io/net/seed_names.h"
#include "io/net/sock.h"
#include "io/os/clock.h"
#include "io/transport/distance.h"
#include "io/transport/talk.h"

#define GREETING_MS 3000
#define DEAD_MS 2000   /* without a connection; then the distance is forgotten */
#define UNASKED_MS 500 /* more than a refusal took; see closes_unasked */

static enum err ask(const struct config_seed *seed, const struct asker *as,
		    const struct message *m, enum message_type want,
		    struct waker *w, int64_t timeout_ms, struct message *reply,
		    struct addr *who)
{
	struct addr addrs[SOCK_RESOLVE_MAX];
	size_t n = 0, count;
	enum err e = seed_names_look_up(seed, as->from, w, addrs, &n, &count);
	/* A slow look-up is no fault of the seed. */
	int64_t deadline = clock_ms() + timeout_ms;

	if (as->count != NULL)
		*as->count = count;
	if (e != ERR_OK)
		return e;
	for (size_t i = 0; i < n; i++) {
		int64_t now_ms = clock_ms();
		/* A silent address must not use up the time of later ones. */
		int64_t share_ms = (deadline - now_ms) / (int64_t)(n - i);
		struct talk own, *t = as->keep != NULL ? as->keep : &own;

		*who = addrs[i];
		e = talk_connect(t, as->from, who, w, now_ms + share_ms);
		if (e == ERR_OK || (e != ERR_STOPPED && share_ms >= DEAD_MS))
			distance_note_seed(seed, t->far_ms / TALK_ROUNDS);
		if (e == ERR_OK)
			e = talk_hail(t, as->greeting, 0, now_ms + share_ms);
		if (e == ERR_OK)
			e = talk_ask(t, m, want, reply, deadline);
		if (e != ERR_OK || t == &own)
			talk_close(t);
		if (e == ERR_OK || e == ERR_STOPPED)
			break;
	}
	return e;
}

enum err seed_talk(const struct config_seed *seed, const struct asker *as,
		   const struct message *m, enum message_type want,
		   struct waker *w, int64_t timeout_ms, struct message *reply,
		   struct addr *who)
{
	static _Atomic bool any_has_answered;
	int64_t deadline_ms = clock_ms() + timeout_ms;
	enum err e;

	*who = (struct addr){ 0 };
	e = ask(seed, as, m, want, w, timeout_ms, reply, who);
	/* A slow name server may be about to say where the seed has gone. */
	if (e != ERR_OK && e != ERR_STOPPED && !addr_is_none(who) &&
	    lookup_has_moved(seed->host, who, w, deadline_ms,
			     &any_has_answered))
		e = ask(seed, as, m, want, w, timeout_ms, reply, who);
	if (e == ERR_OK)
		any_has_answered = true;
	return e;
}

/* A seed refuses a key by closing, but it waits for the greeting first. A proxy
 * in front of a stopped seed closes without one. */
static bool closes_unasked(const struct addr *a, int64_t connect_ms, int64_t ms)
{
	struct talk t;
	size_t got;
	char byte;
	bool closes =
		talk_connect(&t, &(struct addr){ 0 }, a, NULL,
			     clock_ms() + connect_ms) == ERR_OK &&
		sock_recv(t.fd, &byte, 1, &got, clock_ms() + ms) != ERR_TIMEOUT;

	talk_close(&t);
	return closes;
}

enum err seed_talk_try(const struct config_seed *seed, const struct greeting *g,
		       int64_t connect_ms)
{
	struct addr addrs[SOCK_RESOLVE_MAX], any = { 0 };
	enum err result = ERR_UNREACHED;
	size_t n, count;

	if (seed_names_look_up(seed, &any, NULL, addrs, &n, &count) != ERR_OK)
		return result;
	for (size_t i = 0; i < n && result != ERR_OK; i++) {
		struct talk t;
		enum err e = talk_connect(&t, &any, &addrs[i], NULL,
					  clock_ms() + connect_ms / (int64_t)n);
		int64_t began_ms = clock_ms();

		if (e == ERR_OK)
			e = talk_hail(&t, g, 0, began_ms + GREETING_MS);
		talk_close(&t);
		if (e == ERR_KEY &&
		    closes_unasked(&addrs[i], connect_ms,
				   clock_ms() - began_ms + UNASKED_MS))
			continue;
		if (e == ERR_OK || e == ERR_KEY)
			result = e;
	}
	return result;
}

bool seed_talk_is_open(const struct addr *seed, const struct addr *asker,
		       struct keys *keys, struct waker *w, int64_t timeout_ms)
{
	struct greeting g = { .keys = keys, .role = CHANNEL_TO_SEED };
	struct talk t;

	if (addr_is_none(seed) ||
	    (keys == NULL && !addr_same_host(seed, asker)) ||
	    sock_is_taken(seed) ||
	    talk_open(&t, &g, seed, w, clock_ms() + timeout_ms) != ERR_OK)
		return false;
	talk_close(&t);
	return true;
}
