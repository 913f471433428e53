/* One question to one seed. Blocks; no peer needed.
 * Moved from member/seed_talk.h. */
#ifndef IO_SEED_TALK_H
#define IO_SEED_TALK_H

#include "io/os/waker.h"
#include "io/transport/talk.h"
#include "wire/message.h"

/* As whom and from where a seed is asked. */
struct asker {
	const struct greeting *greeting;
	const struct addr *from;
	size_t *count;     /* NULL, or for how many seeds its name stands */
	struct talk *keep; /* NULL, or the connection: open after ERR_OK */
	bool skips_holders; /* the reply need not bring the seed's table */
};

/* Asks at each address of the seed's name, until one answers; the timeout
 * begins when they are known. *who is the one that was asked last. w may be
 * NULL. */
enum err MUST_CHECK seed_talk(const struct config_seed *seed,
			      const struct asker *as, const struct message *m,
			      enum message_type want, struct waker *w,
			      int64_t timeout_ms, struct message *reply,
			      struct addr *who);

/* Tells the seed's name how a question to `who` has ended. Returns whether a
 * former address has failed. switched: see lookup_confirm. */
bool seed_talk_note(const struct config_seed *seed, const struct addr *who,
		    enum err e, bool switched);

/* Only greets the seed, at each address of its name until one accepts. Returns
 * ERR_OK then, ERR_KEY if one has refused, ERR_NO_SEED if another program
 * answers, and otherwise ERR_UNREACHED. */
enum err seed_talk_try(const struct config_seed *seed, const struct greeting *g,
		       int64_t connect_ms);

/* Returns whether a seed on another machine accepts a connection. Without keys
 * it dials only the host of `asker`, so that nobody can aim it at others. */
bool seed_talk_is_open(const struct addr *seed, const struct addr *asker,
		       struct keys *keys, struct waker *w, int64_t timeout_ms);

#define TEST_INCARNATION 1 /* no real run has it, so nothing gets listed */

/* Returns whether the message is a Register that only asks for a call back. */
static inline bool seed_talk_is_test(const struct message *m)
{
	return m->type == MSG_REGISTER && m->reg.want == 0 &&
	       m->reg.id.incarnation == TEST_INCARNATION;
}

/* Returns the reason's name and its meaning, for the logs of both ends. */
static inline const char *death_reason_explained(enum death_reason reason)
{
	static const char *const texts[] = {
		[DEATH_LEFT] = "left (it gave up this address)",
		[DEATH_SILENT] = "silent (it did not answer in time)",
		[DEATH_RESET] = "reset (its connection broke)",
		[DEATH_REFUSED] = "refused (nothing listens there)",
	};

	return texts[reason];
}

#endif
