/* Builds the plan from the arguments and the existing files. Writes nothing. */
#ifndef PEER_SETUP_PREPARE_H
#define PEER_SETUP_PREPARE_H

#include "peer/setup/plan.h"

bool prepare_plan(struct plan *p);

#endif
