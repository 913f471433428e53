/* The machines that the seeds remember. Each may hold values, so a new table
 * that meets no complete one waits for them (R25). */
#ifndef CORE_VALUES_EXPECTED_H
#define CORE_VALUES_EXPECTED_H

#include "core/tables/machine_list.h"
#include "core/values/exchange.h"

struct expected {
	/* Machines are never removed, so their indexes in listed_ms stay
	 * valid. */
	struct machine_list machines;
	/* For each machine, when a seed last listed it as a live peer. */
	int64_t listed_ms[MACHINES_MAX];
	/* For each seed, when its last peer list arrived if that list may omit
	 * live peers (it was a sample, or the seed was recovering); otherwise
	 * 0. */
	int64_t partial_ms[CONFIG_SEEDS_MAX];
};

/* Adds the machines whose values this daemon would accept, and updates the
 * addresses of known ones. Does nothing in a node without a table of values. */
void expected_add(struct expected *e, const struct step *s,
		  const struct member_list *machines);
/* Notes which of the machines a seed lists as live peers. */
void expected_note_list(struct expected *e, const struct step *s, unsigned seed,
			const struct msg_peer_list *list);
/* Returns a machine whose values an incomplete table may lack, or NULL. */
const struct member_record *expected_missing(const struct expected *e,
					     const struct step *s);
/* Returns whether a machine from expected_missing is running. Peer lists from
 * before since_ms are ignored; pass 0 if no seed has sent a list yet. */
enum machine_presence expected_presence(const struct expected *e,
					const struct step *s,
					const struct member_record *m,
					int64_t since_ms);

#endif
