/* Tells the seeds to forget a machine that was removed from the known machines
 * (R26). These functions block, so the caller must hold no lock. */
#ifndef MEMBER_FORGET_H
#define MEMBER_FORGET_H

#include "io/os/waker.h"
#include "engine/member/member.h"

/* Asks all seeds in parallel to forget the machine. Returns how many may still
 * remember it. */
size_t forget_at_seeds(const struct member *me, const char *name);
/* Tells a seed to forget those of its `machines` whose records were deleted
 * here after their start. Does nothing while values are being exchanged. */
void forget_missed(const struct member *me, const struct config_seed *seed,
		   const struct member_list *machines, struct waker *w);

#endif
