/* The machines that the seeds remember. Each may hold values, so a new table
 * that meets no complete one waits for them (R25). */
#ifndef CORE_VALUES_EXPECTED_H
#define CORE_VALUES_EXPECTED_H

#include "core/tables/machine_list.h"
#include "core/values/exchange.h"

struct expected {
	struct machine_list machines;    /* only grows, so the indexes last */
	int64_t listed_ms[MACHINES_MAX]; /* when a seed last listed each one */
	/* For each seed: when its last list came, if that may have left out
	 * live peers, as a full sample or during its recovery; or else 0. */
	int64_t partial_ms[CONFIG_SEEDS_MAX];
};

/* Adds the machines whose values this daemon would accept, and notes their new
 * addresses. The first three functions do nothing in a node without values. */
void expected_add(struct expected *e, const struct step *s,
		  const struct member_list *machines);
/* Notes which of the machines a seed lists as live peers. */
void expected_note_list(struct expected *e, const struct step *s, unsigned seed,
			const struct msg_peer_list *list);
/* Returns a machine whose values an incomplete table may lack, or NULL. */
const struct member_record *expected_missing(const struct expected *e,
					     const struct step *s);
/* Returns whether a machine from expected_missing runs. The seeds' lists count
 * from since_ms on; 0 means that no round has brought any yet. */
enum machine_presence expected_presence(const struct expected *e,
					const struct step *s,
					const struct member_record *m,
					int64_t since_ms);

#endif
