/* Known machines (R26): every peer is a daemon with a name. After the stream
 * they restart, with their tables and without, and all must know all. */
#ifndef SIM_MACHINES_H
#define SIM_MACHINES_H

#include "base/buf.h"
#include "config/config.h"

enum machine_phase {
	PHASE_START,
	PHASE_RESTART,   /* all restart with their tables */
	PHASE_ONE_LOST,  /* one restarts without its table */
	PHASE_HALF_LOST, /* half of them do, at once */
	PHASE_ALL_LOST,
	PHASES
};

/* Of one place. It outlasts the process. */
struct machine {
	struct config config;
	struct buf disk; /* records */
	bool complete;   /* as the disk says */
	uint64_t serial; /* of its table, at the last look */
};

struct machine_result {
	uint64_t writes;
	int64_t known_ms; /* until the last change of any table; or -1 */
};

struct machines {
	struct machine *v; /* by place; NULL without --machines */
	enum machine_phase phase;
	struct machine_result results[PHASES];
	int64_t begin_ms, changed_ms;
};

struct sim;

void machines_init(struct sim *s);
void machines_free(struct sim *s);
/* Returns the configuration of the peers at that place. */
const struct config *machines_config(const struct sim *s, uint32_t place);
/* Restores the table of a new daemon from the disk of its place. */
void machines_start(struct sim *s, uint32_t peer);
/* Notes the changes of a step, and counts a write of the peer's own record. */
void machines_changed(struct sim *s, uint32_t peer);
/* Checks the first start, and runs and checks the restarts. */
void machines_run(struct sim *s);

#endif
