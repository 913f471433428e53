/* Tells the seeds that a machine is forgotten (R26). It blocks. Any thread that
 * holds no lock. */
#ifndef MEMBER_FORGET_H
#define MEMBER_FORGET_H

#include "io/os/waker.h"
#include "engine/member/member.h"

/* Tells all seeds at once. Returns how many may still remember the machine. */
size_t forget_at_seeds(const struct member *me, const char *name);
/* Tells a seed which of the machines in its answer are forgotten. */
void forget_missed(const struct member *me, const struct config_seed *seed,
		   const struct member_list *machines, struct waker *w);

#endif
