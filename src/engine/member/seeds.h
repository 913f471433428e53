/* The seed client: blocking conversations with the seeds, on workers of its
 * own, and the leases they gave us.
 *
 * The core chooses whom to ask what (EF_SEED, EF_DEATH, EF_LEAVE); the answer
 * comes back to it as EV_SEED. Names are resolved at every try. None of the
 * asking functions blocks (they are called under node.mu).
 */
#ifndef MEMBER_SEEDS_H
#define MEMBER_SEEDS_H

#include "core/effect.h"
#include "engine/member/member.h"

struct seeds;
struct waker;

/* What became of a question. A worker calls it, holding no lock. */
typedef void on_seed(struct hub *h, const struct config_seed *who,
		     const struct ev_seed *answer);
/* Then gives a daemon the machines that the seed remembers. It may block. */
typedef void on_machines(const struct member *me, const struct config_seed *who,
			 const struct member_list *machines, struct waker *w);
/* Says that other machines may be able to dial this relayed peer again. It may
 * block. */
typedef void on_return(struct member *me, struct waker *w);

enum err MUST_CHECK seeds_start(struct seeds **s, struct member *me,
				on_seed *ended, on_machines *review,
				on_return *retest);
/* Other seeds; what is known of those that stay is kept. */
void seeds_configure(struct seeds *s, const struct config *c);
void seeds_ask(struct seeds *s, const struct effect *e);    /* EF_SEED */
void seeds_report(struct seeds *s, const struct effect *e); /* EF_DEATH */
/* Death of myself, with the lease, to every seed that lists me. */
void seeds_leave(struct seeds *s, const struct identity *self);
/* Does the same for a former address, and keeps registering. */
void seeds_withdraw(struct seeds *s, const struct identity *self);
/* Why a peer without neighbors has not joined, with SEEDS_ALONE before it: NULL
 * when a seed lists it and nobody else, for then it is the first. Valid until
 * this thread asks again. */
#define SEEDS_ALONE "no neighbor, "
const char *seeds_trouble(struct seeds *s);
/* Does every seed that answered a Register list me, and has one done so?
 * *seen_as: the address the last one saw; none yet: addr_is_none. */
bool seeds_reach_me(struct seeds *s, struct addr *seen_as);

/* Whether the network has other members. A later value overrides an earlier one
 * when the seeds disagree. */
enum company {
	COMPANY_UNKNOWN,
	COMPANY_NONE,   /* a complete list names no other member */
	COMPANY_OTHERS, /* a list names another member */
	COMPANY_REFUSED /* a seed refuses this peer's key or network */
};

/* Judges by each seed's latest answer, unless a later attempt failed. Up to
 * date when on_seed is called. Any thread, with or without node.mu. */
enum company seeds_company(struct seeds *s);
/* Discards COMPANY_NONE until a request sent after this call is answered. Any
 * thread, with or without node.mu. */
void seeds_doubt(struct seeds *s);

/* Notes whether a seed has accepted the key. A refusal makes the peer reread its
 * key file, and is counted. While it lasts, it counts ever more rarely, and
 * finally no longer. */
void seeds_note_key(struct seeds *s, const struct config_seed *seed, enum err e);
/* A neighbor with a new key ends its link, and at once dials with that key. Both
 * signs together count as a refusal, because a peer with enough other links would
 * not ask a seed for a long time. Takes no lock. */
enum key_sign { SIGN_RENEWAL, SIGN_OTHER_KEY };
void seeds_note_sign(struct seeds *s, enum key_sign sign);
uint64_t seeds_refusals(const struct seeds *s);

/* Conversations under way. */
size_t seeds_busy(struct seeds *s);
void seeds_stop(struct seeds *s);
void seeds_join(struct seeds *s); /* frees it */

/* Readable when a name in [seeds] stands for another number of seeds than the
 * configuration has; that is so until it was asked, */
int seeds_moved_fd(const struct seeds *s);
bool seeds_have_moved(struct seeds *s);
/* and this gives a configuration the right number. */
void seeds_spread(struct seeds *s, struct config *c);
/* The name and tags that it registers with (base/about.h). Takes no lock. */
const char *seeds_about(const struct seeds *s);
/* Returns whether a seed has lately listed another member of that name, or is
 * too old to tell (R32). */
bool seeds_name_is_shared(struct seeds *s);
/* Makes that true until the seeds answer again. */
void seeds_note_namesake(struct seeds *s);
/* Copies that name alone, for a Peer Request or a Peer Reply. */
void seeds_copy_name(const struct seeds *s, char out[ABOUT_MAX + 1]);
/* Registers without the name and tags that are reserved now. Once at most. */
void seeds_rename(struct seeds *s);

#endif
